#!/usr/bin/env bash
# Records what this checkout's nodes store, in tests/compat/releases/COMMIT/. Run it as root at the top of the checkout.
#
# On three nodes with a fence agent: vm1 to vm3 are adopted, and two priorities change. The master node1 loses power and
# is fenced; node2 takes over, and vm1 is recovered on node3. node1 returns, and vm2 moves there. node3 is suspended.
#
# nodeN.tar.gz has the node's files, nodeN.facts.gz what coroctl reported of them (facts.py), term the lease's last term.
set -euo pipefail
here=tests/compat
folder=$here/releases/$(git rev-parse --short=8 HEAD)
name=store$$

lab() { .venv/bin/coroctl lab "$1" --name "$name" "${@:2}"; }
on() { lab exec "$1" -- "${@:2}"; }
retry() {
    local end=$((SECONDS + 90)) output
    until output=$("$@" 2>&1); do
        [ "$SECONDS" -lt "$end" ] || { echo "$*: $output" >&2; exit 1; }
        sleep 1
    done
}

trap 'lab down' EXIT
lab up --nodes 3 --corolistener --machines 3 --fencing agent --token 3000 --lease 2000
retry lab wait --timeout 5 master=node1
for i in 1 2 3; do retry on node1 coroctl machine adopt "vm$i" "node$i" --yes; done
retry on node2 coroctl priority node3 20 --yes
retry on node3 coroctl priority node2 50 --yes
lab kill node1
retry lab wait --timeout 5 master=node2
retry on node2 sh -c 'coroctl machines | grep -E "^vm1 +[23] +running"'
lab start node1
retry lab wait --timeout 5 formed
retry on node2 coroctl machine move vm2 node1 --yes
retry on node1 coroctl suspend node3 --yes
retry on node3 sh -c 'virsh domstate vm3 | grep paused'
sleep 5 # for the last events and replicas

mkdir -p "$folder"
for node in node1 node2 node3; do on $node python3 - <$here/facts.py | gzip -9n >"$folder/$node.facts.gz"; done
on node2 coroctl status --json |
    python3 -c 'import json, sys; print(json.load(sys.stdin)["mastership"]["lease"]["term"])' >"$folder/term"
for node in node3 node1 node2; do on $node systemctl stop corolistener; done
for node in node1 node2 node3; do
    on $node tar -czC / etc/corosync/corosync.conf etc/corolistener var/lib/corolistener var/log/corolistener.log \
        >"$folder/$node.tar.gz"
done
echo "$folder"
