#!/bin/sh
# A NetworkManager dispatcher script. Before a suspend, it keeps the network up until every roost daemon has handed its
# votes to other machines, for at most 4 s. `roost service setup` installs it.
#
# It runs as root, so it opens none of a daemon's files or sockets. It only looks for the names of two abstract sockets:
# a daemon has `roost-lock-*` until it is ready for a suspend, and `roost-preparing-*` once it has heard of one. Any user
# can create those names, which gains nothing but that delay.
PATH=/usr/sbin:/usr/bin:/sbin:/bin

has_marker() { grep -qsF " @roost-$1-" /proc/net/unix; }

centiseconds() {
  read -r seconds _ </proc/uptime
  echo "${seconds%.*}${seconds#*.}"
}

is_suspending() {
  case $(timeout 2 busctl get-property org.freedesktop.login1 /org/freedesktop/login1 \
    org.freedesktop.login1.Manager PreparingForSleep 2>/dev/null) in
    'b true') true ;;
    'b false') false ;;
    # This script cannot reach logind, so it gives the daemon a moment to hear the signal.
    *) sleep 0.5 && has_marker preparing ;;
  esac
}

[ "${2-}" = pre-down ] || exit 0
deadline=$(($(centiseconds) + 400))
has_marker lock && is_suspending || exit 0
while has_marker lock && [ "$(centiseconds)" -lt "$deadline" ]; do sleep 0.1; done
