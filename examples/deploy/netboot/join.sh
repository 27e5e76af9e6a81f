#!/bin/sh
# Runs at each boot of the image, and again after a failure. /netboot holds this machine's name, key and ticket.
set -eu
as_daemon() { runuser -u roost -- "$@"; }

# Nodes refuse requests from a wrong clock, and a PC's own may be in local time.
timeout 30 sh -c 'until [ -e /run/systemd/timesync/synchronized ]; do sleep 1; done' ||
  echo 'no time server has answered; taking the hardware clock for UTC'

data=/var/lib/roost/.local/share/roost
as_daemon mkdir -p -m 700 "$data"
install -o roost -g roost -m 600 /netboot/node.key "$data/node.key"
# Other members' jobs must not reach the boot server, which gives the ticket and the keys to anyone.
as_daemon roost join --ticket-file - --network internet </netboot/ticket
roost service install --run-as roost
as_daemon roost fleet enroll --yes
echo "$(cat /netboot/name) has joined the grid"
