"""A storage switch for Debian's fence_brocade, which starts it in place of telnet. A closed port is a file."""

PROGRAM = """\
#!/bin/sh
read -r _; read -r _
printf 'login: '; read -r _
printf 'Password: '; read -r _
while printf 'switch> '; read -r command port; do
    case $command in
    portCfgPersistentDisable) touch "$0.$port" ;;
    switchshow)
        printf 'Index Port Address Media Speed State Proto\\n=========='
        for port in 1 2 3; do
            if [ -e "$0.$port" ]; then state='No_Sync FC Disabled'; else state='Online FC F-Port'; fi
            printf '\\n %s %s 010000 id N8 %s' $port $port "$state"
        done
        printf '\\nend\\n' ;;
    exit) exit ;;
    esac
done
"""


def section(program):
    """Return the lines of fence.conf for the switch at that path, without `plug` and `cuts`."""
    return f"agent = fence_brocade\nip = 127.0.0.1\nusername = a\npassword = b\ntelnet_path = {program}\n"
