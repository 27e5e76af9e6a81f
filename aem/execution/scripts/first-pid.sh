# shellcheck shell=sh
# Sets the next process id, as the privileged first process of a PID namespace (../isolation/process-ids.ts). Where
# /proc/sys is read-only, the unit starts with the usual ids.
#
# Arguments: the id's place in the range in millionths, command.

{
  # The shell's own `read` takes one byte at a time, and a sysctl gives only the first.
  max=$(cat /proc/sys/kernel/pid_max) && echo $((300 + (max - 1000) * $1 / 1000000)) >/proc/sys/kernel/ns_last_pid
} 2>/dev/null
shift
exec "$@"
