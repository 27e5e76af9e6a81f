# Becomes a task. Like Slurm, it also looks for the program in the working directory, and exits with the error number if
# it cannot be run.
#
# Arguments: the step's path in the spool (empty for a task that mpirun starts), command.

if [ "$1" ]; then
  echo $$ >"$1.task$SLURM_PROCID"
  [ -e "$1" ] || exit 1
  [ -e "$1.stopped" ] && read -r _signal <"$1.stopped" && kill "-$_signal" $$
fi
_program=$2
shift 2
case $_program in */*) ;; *) command -v -- "$_program" >/dev/null || _program=./$_program ;; esac
fail() {
  echo "srun: error: cannot run ${_program#./} on $SLURMD_NODENAME: $2" >&2
  exit "$1"
}
case $_program in */*)
  [ -e "$_program" ] || fail 2 'No such file or directory'
  [ -x "$_program" ] || fail 13 'Permission denied'
  ;;
esac
export SLURM_TASK_PID=$$
exec "$_program" "$@"
