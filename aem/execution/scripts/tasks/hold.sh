# Runs instead of the job's command on every node but the first, and starts the steps that the daemon delivers. Needs
# spool.sh and step.sh.

serve_step() {
  trap '' $_signals
  _own=$_step.$ROOST_INDEX
  exec 5>&- </dev/null >>"$_own.out" 2>>"$_own.err" 8>>"$_own.status"
  {
    (. "$_step.run") || echo failed >&8
    true >"$_own.done"
  } &
  follow "$_step.signals" "$_step.closed" | while read -r _signal; do signal_tasks "$_signal"; done
  close_step
}

trap : $_signals
trap 'exit 0' TERM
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
