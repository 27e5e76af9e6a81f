# The shell shim; ../shim/shim.ts describes the files that it reads and writes. Needs mark.sh, reap.sh and leftovers.sh.
# It starts in the unit's working directory. Without setsid(1), job control creates the process group.
#
# Arguments: unit directory, PATH, time limit in ms, grace period in seconds, cgroup files (lines
# of `role file`), signals to ignore, the text of start-unit.sh, command. An empty limit or cgroup means none.
# The variable `forwards` is not empty if TERM must be passed on to the unit.

# Stops the unit at its time limit with TERM, then KILL. The time in `paused` and `frozen-ms` does not count. A changed
# limit is noticed within 10 s, and always before the old one takes effect.
enforce_time_limit() {
  trap '[ "$!" ] && kill -s KILL "$!"; exit' TERM
  limit=${limit:-0} counted=0
  left=$limit
  while [ "$limit" = 0 ] || [ "$left" -gt 0 ]; do
    [ "$limit" != 0 ] && [ "$left" -lt 10000 ] || left=10000
    counted=$((counted + left))
    thousandths=$((1000 + left % 1000))
    sleep "$((left / 1000)).${thousandths#1}" &
    wait "$!"
    [ -e "$dir" ] && [ ! -e "$dir/dead" ] || exit
    while [ "$limit" != 0 ] && [ "$counted" -ge "$limit" ] && { [ -e "$dir/suspended" ] || [ -e "$dir/frozen" ]; }; do
      sleep 0.2 &
      wait "$!"
      counted=$((counted + 200))
    done
    paused=0 frozen_ms=0
    read -r paused <"$dir/paused"
    read -r frozen_ms <"$dir/frozen-ms"
    read -r changed <"$dir/limit" && limit=$changed
    left=$((limit + paused + frozen_ms - counted))
  done
  true >"$dir/timeout"
  read -r group begun <"$dir/group" || exit
  kill -s TERM -- "-$group"
  sleep "$grace" &
  wait "$!"
  kill -s KILL -- "-$group"
}

is_leased() {
  read -r until frozen_max <"$dir/lease" && read -r now rest </proc/uptime && [ "${now%.*}" -lt "$until" ]
}

# `set_freezer V1_STATE V2_STATE` fails if the unit has no cgroup with a freezer.
set_freezer() {
  if [ "$freezer" ]; then echo "$1" >"$freezer"; else [ "$freeze" ] && echo "$2" >"$freeze"; fi
}

# Sets `pids` like `find_processes`, and adds their descendants, which may have another session and environment.
find_descendants() {
  find_processes
  set -- $pids
  while [ $# -gt 0 ]; do
    for file in "/proc/$1/task/"*/children; do
      children=
      read -r children <"$file"
      for pid in $children; do
        case "$pids " in *" $pid "*) ;; *) pids="$pids $pid" && set -- "$@" "$pid" ;; esac
      done
    done
    shift
  done
}

are_stopped() {
  for pid in $stopped; do
    read -r stat <"/proc/$pid/stat" || return 1
    case ${stat##*) } in [TtZ]*) ;; *) return 1 ;; esac
  done
  [ "$stopped" ]
}

freeze_unit() {
  if ! set_freezer FROZEN 1 && ! are_stopped; then
    kill -s STOP -- "-$group"
    stopped=
    while find_descendants && [ "$pids" != "$stopped" ]; do
      kill -s STOP $pids
      stopped=$pids
    done
  fi
  is_frozen=1
  true >"$dir/frozen"
}

thaw_unit() {
  [ -e "$dir/suspended" ] && return
  echo "$frozen_ms" 1<>"$dir/frozen-ms"
  rm -f "$dir/frozen"
  set_freezer THAWED 0 || { find_descendants && kill -s CONT $pids; }
  is_frozen='' stopped=''
  # The daemon may have suspended the unit in the meantime.
  [ ! -e "$dir/suspended" ] || freeze_unit
}

# Keeps the unit frozen while its lease has expired, and kills it after `frozen_max` seconds of that. If it may not be
# frozen, it gets TERM and then KILL. Polls every second, because `sleep` does not count time in which the machine is
# asleep.
enforce_lease() {
  trap '[ "$!" ] && kill -s KILL "$!"; exit' TERM
  is_frozen='' frozen_ms=0 stopped=''
  while :; do
    sleep 1 &
    wait "$!"
    [ -e "$dir" ] || exit
    read -r group begun <"$dir/group" || continue
    [ "$is_frozen" ] && [ ! -e "$dir/suspended" ] && frozen_ms=$((frozen_ms + 1000))
    if is_leased; then
      if [ "$is_frozen" ] || [ -e "$dir/frozen" ]; then thaw_unit; fi
    # The file `dead` means that the shim was killed, and that the daemon has ended the unit.
    elif [ -e "$dir/dead" ]; then
      exit
    elif [ "${now%.*}" -lt $((until + frozen_max)) ]; then
      freeze_unit
    else
      break
    fi
  done
  true >"$dir/unleased"
  if [ "$frozen_max" ]; then
    find_descendants
    kill -s KILL $pids
    set_freezer THAWED 0
    exit
  fi
  # The controller counts on this limit before it starts the job elsewhere.
  [ "${grace%.*}" -lt 5 ] || grace=5
  kill -s TERM -- "-$group"
  sleep "$grace" &
  wait "$!"
  kill -s KILL -- "-$group"
}

exec_unit() {
  while read -r what file; do
    [ "$what" != enter ] || echo 0 >"$file" || fail_setup "enter the cgroup $file"
  done <<END
$cgroup
END
  exec $restore $session sh -c "$unit" roost "$dir" "$unit_path" "$ignored" "$@"
}

# Runs the unit, passes TERM on to it, and sets `status`. A shell defers traps until a foreground command ends, so the
# unit runs in the background. It would then ignore INT and QUIT, which a trap undoes in bash, and `restore` elsewhere.
run_forwarding() {
  (
    trap : INT QUIT
    exec_unit "$@"
  ) </dev/null >>"$dir/stdout" 2>>"$dir/stderr" &
  child=$!
  trap 'caught=1' HUP INT
  trap 'caught=1; true >"$dir/interrupted"; kill -s TERM -- "-$child" || kill -s TERM "$child"' TERM
  caught=1 status=
  while [ "$caught" ]; do
    caught=
    wait "$child"
    waited=$?
    # A repeated wait returns 127 if the previous one had already collected the status.
    [ "$status" ] && [ "$waited" = 127 ] || status=$waited
  done
  trap : HUP INT TERM
}

dir=$1 unit_path=$2 limit=$3 grace=$4 cgroup=$5 ignored=$6 unit=$7
shift 7
mark "$dir/shim" $$ || fail_setup "write $dir/shim"
set -C
true >"$dir/claim" || exit 1
set +C
find_own_group $$
members= kill= freezer= freeze= oom=
while read -r what file; do
  case $what in
    members) members=$file ;;
    kill) [ -e "$file" ] && kill=$file ;;
    freezer) freezer=$file ;;
    freeze) freeze=$file ;;
    oom) oom=$file ;;
  esac
done <<END
$cgroup
END
if command -v setsid >/dev/null; then session=setsid; else session=; set -m; fi
enforce_time_limit </dev/null >/dev/null 2>&1 &
watcher=$!
lease_watcher=
if [ -e "$dir/lease" ]; then
  if is_leased; then
    enforce_lease </dev/null >/dev/null 2>&1 &
    lease_watcher=$!
  else
    kill "$watcher"
    echo 'unleased 0 .' 1<>"$dir/exit"
    exit
  fi
fi
trap : HUP INT
trap 'true >"$dir/interrupted"' TERM
read -r from rest </proc/uptime
restore=
[ "$forwards" ] && env --default-signal=INT,QUIT true 2>/dev/null && restore='env --default-signal=INT,QUIT'
if [ "$forwards" ] && [ "$restore$BASH_VERSION" ]; then
  run_forwarding "$@"
else
  (exec_unit "$@") </dev/null >>"$dir/stdout" 2>>"$dir/stderr"
  status=$?
fi
read -r to rest </proc/uptime
if [ "$status" -le 128 ] && [ ! -e "$dir/view" ] && [ ! -e "$dir/quiet" ] && read -r group begun <"$dir/group"; then
  find_processes 2>/dev/null
  # Only its session tells the unit's own processes from those of `roost exec`.
  [ -e "$dir/entered" ] && others= || others="$pids "
  [ -z "$pids" ] || report_leftovers "$status" /proc "* $group" "$others" >>"$dir/stderr" || status=$?
fi
read -r group begun <"$dir/group" && kill -s KILL -- "-$group"
for pid in $watcher $lease_watcher; do kill "$pid" && wait "$pid"; done
reap
{
  times
  echo "uptime $from $to"
  while read -r line; do echo "$line"; done </proc/$$/io
} 1<>"$dir/usage" 2>/dev/null
how=exited
while [ "$oom" ] && read -r what count; do
  [ "$what" = oom_kill ] && [ "$count" -gt 0 ] && how=oom
done <"${oom:-/dev/null}" 2>/dev/null
[ -e "$dir/timeout" ] && how=timeout
[ -e "$dir/unleased" ] && how=unleased
echo "$how $status ." 1<>"$dir/exit"
# Without the daemon that started it, nothing else makes the unit's files durable.
[ -e "/proc/$PPID" ] || { sync -f "$dir/exit" && true >"$dir/synced" && sync -f "$dir/exit"; }
