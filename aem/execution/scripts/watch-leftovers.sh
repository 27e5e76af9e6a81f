# shellcheck shell=sh
# Runs an isolated unit's command, and reports the orphans that will die with its PID namespace. Needs leftovers.sh.
#
# Arguments: the path of /proc, command.

proc=$1
shift
# Hide this shell's own reports, such as "Killed".
exec 8<&0 9>&2 </dev/null 2>/dev/null
{
  # The command must not be able to reach the record of its set-up (../shim/wrapper-failure.ts) through this shell.
  while [ -e "$proc/$$/fd/3" ]; do :; done
  exec "$@" <&8 2>&9 8<&- 9>&-
} &
exec 3>&- 8<&-
wait $!
status=$?
# This shell may have privileges, so it must not find a program that the command has written.
PATH=/usr/bin:/bin:/run/current-system/sw/bin
[ "$status" -gt 128 ] || report_leftovers "$proc" '1 *' >&9
exit "$status"
