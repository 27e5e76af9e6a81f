# shellcheck shell=sh
# Gives itself the lowest priority for memory, disk and CPU, and executes the command. Skips what the system refuses.
#
# Arguments: the paths of ionice, renice and chrt, command.

{
  echo 1000 >/proc/self/oom_score_adj
  "$1" -c 3 -p $$
  "$2" 19 -p $$
  # An autogroup is a whole session, which must not be the shim's.
  read -r _x _x _x _x _x _session _x </proc/self/stat && [ "$_session" = $$ ] && echo 19 >/proc/self/autogroup
  "$3" -i -p 0 $$
} >/dev/null 2>&1
shift 3
exec "$@"
