# shellcheck shell=sh
# Reports the orphans that will die with an isolated unit's PID namespace, and exits. Needs leftovers.sh.
#
# Arguments: the path of /proc, the command's exit code.

# This shell may have privileges, so it must not find a program that the command has written.
PATH=/usr/bin:/bin:/run/current-system/sw/bin
report_leftovers "$2" "$1" '1 *' >&2
