# shellcheck shell=sh
# Runs an isolated unit's command and then reports leftover processes, on a machine that cannot run watch-exit.pl.
#
# Arguments: a shell script that reports them, the path of /proc for it, command.

report=$1 proc=$2
shift 2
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
[ "$status" -gt 128 ] || exec /bin/sh -c "$report" roost-watch "$proc" "$status" 2>&9
exit "$status"
