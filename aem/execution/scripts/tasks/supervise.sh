# Runs a job's command inside its unit, sends the warning signal, and lets other processes use the grace period.
# ../../tasks/supervisor.ts prepends the settings. The names of variables in this folder start with `_`, because an
# assignment would otherwise change a variable that the job has exported.
#
# Arguments: the command.

# Sends the warning once the unit has run for `_warn_after` seconds (0: never), and again before an extended limit. A long
# gap means that the unit was suspended, which does not count.
warn() {
  for _signal in $_signals; do [ "$_signal" = TERM ] || trap : "$_signal"; done
  trap '[ -z "$!" ] || kill -s KILL "$!"; exit' TERM
  _ran=0 _warned=0 _then=$(date +%s)
  while :; do
    sleep $((_warn_after > _warned && _warn_after - _ran <= 10 ? 1 : 5)) &
    wait $! || kill -s KILL $!
    _now=$(date +%s) || continue
    _gap=$((_now - _then)) _then=$_now
    _ran=$((_ran + (_gap < 0 || _gap > 10 ? 5 : _gap)))
    read -r _changed <"$_tools/warn-after" && _warn_after=$_changed
    [ "$_warn_after" -gt "$_warned" ] && [ "$_ran" -ge "$_warn_after" ] || continue
    _warned=$_ran
    send_signal "$_warn_signal" "$_warn_to"
  done
}

# Checks whether the process group has live members other than this shell and the wrappers around it.
has_processes() {
  read -r _stat <"/proc/$$/stat" || return
  set -- ${_stat##*) }
  _group=$3
  for _file in /proc/[0-9]*/stat; do
    read -r _stat <"$_file" || continue
    case ${_stat%% *} in 1 | "$$" | "$PPID") continue ;; esac
    set -- ${_stat##*) }
    [ "$1" != Z ] && [ "$3" = "$_group" ] && return
  done
  false
}

[ "$_warn_signal" ] && warn </dev/null >/dev/null 2>&1 &
_received=
for _signal in $_signals; do trap "_received=\"\$_received $_signal \"" "$_signal"; done
# Hide this shell's own reports, such as "Terminated". Only they tell a signal from an exit code above 128.
exec 9>&2 2>/dev/null
command exec 2>"$_spool/reports"
[ "$_received" ] && exit 143
$_shell -c 'exec 2>&9 9>&-; echo $$ >"$1"; SLURM_TASK_PID=$$; shift; exec "$@"' roost "$_spool/script" "$@"
_status=$?
[ -s "$_spool/reports" ] && _was_killed=1 || _was_killed=
exec 2>/dev/null
[ -z "$_warn_signal" ] || kill $!
# A shell dies of TERM at once, but its children may be saving their state. KILL ends this wait.
case $_received in *TERM*) while has_processes; do sleep 0.2; done ;; esac
if [ -e "$_spool/has-remote-files" ] && ! (ask collect) 2>&9 && [ $_status = 0 ]; then _status=1; fi
if [ $_status -gt 128 ] && _signal=$(kill -l $_status); then
  case $_received in *" $_signal "*) _was_killed=1 ;; esac
  # shellcheck disable=SC3045 # All shells that run this have it.
  ulimit -c 0
  [ "$_was_killed" ] && trap - "$_signal" && kill -s "$_signal" $$
fi
exit $_status
