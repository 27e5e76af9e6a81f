# Runs instead of the job's command on every node but the first, and starts the steps that the daemon delivers. Needs
# spool.sh and step.sh.

serve_step() {
  trap '' $_signals
  _own=$_step.$ROOST_INDEX
  exec 5>&- </dev/null >>"$_own.out" 2>>"$_own.err" 8>>"$_own.status"
  {
    (. "$_step.run") || echo failed >&8
    # The job's command must not take interrupted tasks for finished ones, and carry on.
    [ -e "$_step.terminated" ] || true >"$_own.done"
  } &
  follow "$_step.signals" "$_step.closed" | while read -r _signal; do
    [ "$_signal" = TERM ] && [ -e "$_step.terminated" ] || signal_tasks "$_signal"
  done
  close_step
}

# Sends TERM to the tasks that have not had it from srun, and waits for all tasks. A machine can stop this unit while the
# job's command still runs, and the tasks are outside this process group. KILL ends the wait.
stop_tasks() {
  trap '' TERM
  for _started in "$_spool"/*.started; do
    _step=${_started%.started}
    [ -e "$_step" ] && [ "$(cat "$_step.stopped")" != TERM ] || continue
    true >"$_step.terminated"
    signal_tasks TERM
  done
  for _task in "$_spool"/*.task*; do
    while read -r _pid <"$_task" && kill -0 "$_pid"; do sleep 0.2; done
  done
} 2>/dev/null

trap : $_signals
trap 'stop_tasks; exit 0' TERM
mkfifo "$_spool/steps.bell" || exit
exec 5<>"$_spool/steps.bell"
while :; do
  for _file in "$_spool"/*.run; do
    _step=${_file%.run}
    [ ! -e "$_step.started" ] && [ -e "$_step" ] && true >"$_step.started" || continue
    serve_step &
  done
  await_bell
done
