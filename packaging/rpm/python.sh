# Distributions have Python 3.11 or newer under different names. The first one that also has cryptography runs coroctl.
# rpm calls this again when one is installed or removed; the current choice is kept as long as it works.
choose_python() {
    present=$(readlink /usr/libexec/coroctl-python || :)
    for name in ${present##*/} python3 python3.15 python3.14 python3.13 python3.12 python3.11; do
        if "/usr/bin/$name" -Ic 'import sys, cryptography; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; then
            ln -sfn "../bin/$name" /usr/libexec/coroctl-python
            "/usr/bin/$name" -Im compileall -q /usr/share/coroctl/modules
            return
        fi
    done
    echo "coroctl: Python 3.11 or newer with the module cryptography is required, but was not found in /usr/bin. Either
  - install a newer Python beside the system's (such as the packages python3.11 and python3.11-cryptography)
  - or, if you need only the console, run coroctl --host NODE on a workstation; the node then needs no Python." >&2
}
