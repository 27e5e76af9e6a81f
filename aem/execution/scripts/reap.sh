# `find_processes` sets `pids` to the unit's running processes, except those in the shim's group `own`. It ends with
# `true`, because its status would otherwise depend on one process that may just have exited.
#
# `reap` kills them, and gives up after 250 rounds of 20 ms so that the shim can still report the exit status.

# Sets `own` to the group of the given process. A batch system may start the shim from a shell, in that shell's group.
find_own_group() {
  own=$1
  read -r stat <"/proc/$1/stat" || return 0
  set -- ${stat##*) }
  own=$3
} 2>/dev/null

find_processes() {
  pids=
  if [ "$members" ]; then
    while read -r pid; do pids="$pids $pid"; done <"$members"
  elif [ -e /proc/self/stat ]; then
    marked=" $(cd /proc && grep -lszxF -e "ROOST_SANDBOX=$dir/work" -e "ROOST_SANDBOX=$dir/up/up/up/work" [0-9]*/environ |
      tr '\n' ' ')"
    for file in /proc/[0-9]*/stat; do
      read -r stat <"$file" || continue
      pid=${stat%% *}
      set -- ${stat##*) }
      [ "$1" = Z ] || [ "$3" = "$own" ] && continue
      case $4$marked in "$group "* | *" $pid/environ "*) pids="$pids $pid" ;; esac
    done
  fi
  true
}

reap() {
  rounds=0
  while find_processes && [ "$pids" ] && [ $rounds -lt 250 ]; do
    [ "$freezer" ] && echo FROZEN >"$freezer"
    [ "$kill" ] && echo 1 >"$kill" || kill -s KILL $pids
    [ "$freezer" ] && echo THAWED >"$freezer"
    sleep 0.02
    rounds=$((rounds + 1))
  done
} 2>/dev/null
