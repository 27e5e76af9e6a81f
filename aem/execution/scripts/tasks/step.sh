# The functions that step scripts call (../../tasks/srun/step-script.ts). Needs spool.sh and ../leftovers.sh.
#
# Processes report to srun with one line on descriptor 8: `exit RANK STATUS NODE`, `done` when a node has finished,
# `failed`, `signal NAME` or `warn NAME`. They ignore signals, so that only srun decides what reaches the tasks.

# Copies whole lines, so that those of different tasks do not mix. Arguments: a prefix for each line, and advice to
# add if an MPI library has found no process manager.
copy_lines() {
  if command -v perl >/dev/null; then
    exec env -i PATH="$PATH" perl -e '$| = 1; my ($label, $advice) = @ARGV;
      while (<STDIN>) {
        $_ .= "\n" if length $label && !/\n/;
        print $label . $_ or exit 1;
        $lacks_mpi = 1 if $advice && /direct launched using "srun"|PMI_Init|fd=1023/;
      }
      print "$advice\n" if $lacks_mpi' -- "$1" "$2"
  fi
  while IFS= read -r _line; do printf '%s%s\n' "$1" "$_line"; done
  [ -z "$_line" ] || printf "%s%s${1:+\\n}" "$1" "$_line"
}

# Sends this shell's stdout and stderr through `copy_lines`.
buffer_lines() {
  _pipe=${_step:-$_spool/rank$$}.pipe$SLURM_PROCID
  _advice='srun: error: this is an MPI program; start it with mpirun or srun --mpi=pmix'
  mkfifo "$_pipe.1" "$_pipe.2" || exit
  (trap '' $_signals && copy_lines "$1") <"$_pipe.1" &
  (trap '' $_signals && copy_lines "$1" "$_advice") <"$_pipe.2" >&2 &
  exec >"$_pipe.1" 2>"$_pipe.2"
  rm -f "$_pipe.1" "$_pipe.2"
}

# Gives this shell its own copy of srun's input.
read_shared_input() {
  _pipe=$_step.input$SLURM_PROCID
  mkfifo "$_pipe" || exit
  ( (exec >"$_pipe" 2>/dev/null && follow "$_step.in" "$_step.in.end" "$SLURM_PROCID") &)
  exec <"$_pipe"
}

read_file() {
  [ -r "$1" ] || { echo "srun: error: cannot read the input file $1 on $SLURMD_NODENAME" >&2; exit 1; }
  exec <"$1"
}

# Creates an output file's directory. Arguments: the file, and `truncate` or `append`.
prepare_file() {
  case $1 in ?*/*) mkdir -p -- "${1%/*}" ;; esac
  if [ "$2" = append ]; then true >>"$1"; else true >"$1"; fi
}

# Restricts this shell to some of the unit's GPUs. Argument: their positions, from 1, separated by commas.
select_gpus() {
  for _name in CUDA_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES SLURM_STEP_GPUS; do
    eval "_all=\$$_name"
    [ -z "$_all" ] || export "$_name=$([ -z "$1" ] || echo "$_all" | cut -d, -f "$1")"
  done
  # HIP counts among the devices that ROCR leaves visible.
  _count=$(echo "$1" | tr , ' ' | wc -w)
  [ -z "$HIP_VISIBLE_DEVICES" ] || [ -z "${ROCR_VISIBLE_DEVICES+set}" ] || HIP_VISIBLE_DEVICES=$(seq -s, 0 $((_count - 1)))
}

# Runs a task in its own session, kills what it leaves behind, and reports its status once its output is written.
run_task() {
  exec 6>&2 2>/dev/null
  (
    trap - $_signals
    exec 2>&6 6>&- 8>&-
    exec_with_functions $_detach "$_tools/exec-task" "$_step" "$@"
  )
  _status=$?
  if read -r _pid <"$_step.task$SLURM_PROCID" && kill -0 "-$_pid"; then
    # MPI launchers leave their own helpers behind.
    [ $_status -gt 128 ] || [ "$ROOST_MPIRUN$ROOST_MPI_TASK$_kills_background" ] ||
      report_leftovers $_status /proc "* $_pid *" >&6 || _status=$?
    kill -KILL "-$_pid"
  fi
  true >"$_step.task$SLURM_PROCID"
  exec >/dev/null 6>&-
  wait
  echo "exit $SLURM_PROCID $_status $SLURMD_NODENAME" >&8
}

# Sets the prefix that takes a task out of srun's process group. A shell starts background commands with INT and QUIT
# ignored, which only GNU env can undo.
find_detach() {
  _detach=
  env --default-signal=INT,QUIT true 2>/dev/null && _detach='env --default-signal=INT,QUIT'
  ! command -v setsid >/dev/null || _detach="$_detach setsid"
}

# Runs a program that is killed when the step ends. It reads srun's input.
run_helper() {
  "$@" <&9 &
  _helper=$_step.helper$!
  echo $! >"$_helper"
  [ -e "$_step" ] || kill -KILL $!
  wait $!
  _status=$?
  rm -f "$_helper"
  return $_status
} 2>/dev/null

# Stores srun's input for the tasks to follow. Argument: the limit in bytes.
share_input() {
  exec >>"$_step.in"
  # bash counts blocks of 1,024 bytes, and other shells of 512.
  [ "$BASH_VERSION" ] && _block=1024 || _block=512
  if ! (ulimit -f $(($1 / _block)) 2>/dev/null; run_helper cat) && [ -e "$_step" ] && [ -s "$_step.in" ]; then
    echo "srun: error: the input was cut off, because the disk is full or it exceeds $1 bytes; use --input=FILE" >&2
    echo failed >&8
  fi
  [ -e "$_step" ] && true >"$_step.in.end" && ring_bells "$_step.in"
}

# Stops the step after some seconds. Arguments: the seconds, the grace period in seconds, and the reason.
stop_after() {
  exec >/dev/null
  run_helper sleep "$1" || return
  echo "srun: error: $3" >&2
  echo 'signal TERM' >&8
  run_helper sleep "$2" && echo 'signal KILL' >&8
}

# Passes on the output and the reports of another node. Arguments: its index, and the command that copies its output.
relay_node() {
  _own=$_step.$1
  { follow "$_own.out" "$_own.done" | $2 || echo 'signal PIPE' >&8; } &
  follow "$_own.err" "$_own.done" | $2 >&2 &
  follow "$_own.status" "$_own.done" | while read -r _line; do echo "$_line" >&8; done
  wait
}

# Runs a function in the background, out of the reach of signals.
in_background() {
  (
    trap '' $_signals
    exec 7>&-
    "$@"
  ) &
}

# Runs the function that serves one node, with the step's output files.
serve_node() {
  (redirect_step && "$@") || echo failed >&8
  echo done >&8
}

signal_step() {
  echo "$1" >>"$_step.signals"
  signal_tasks "$1"
}

begin_step() {
  { true 9<&0; } 2>/dev/null || exec </dev/null
  exec 9<&0
  for _signal in $_signals; do trap "signal_step $_signal" "$_signal"; done
}

# Sends srun an empty report every second, until the FIFO on descriptor 5 closes. If a signal arrives right after CHLD,
# as it does in a suspended unit, bash restarts its `read` and runs the trap only after the next line. A timeout on that
# `read` could lose part of a report.
wake_srun() {
  exec >/dev/null 2>&1 <&5 9<&-
  while read -r -t 1 _; [ $? -gt 128 ]; do echo >&8; done
}

# Handles reports until this many nodes have finished. Sets `_worst` to the highest exit status.
await_nodes() {
  _left=$1 _worst=0
  [ -z "$BASH_VERSION" ] || in_background wake_srun 5<"$_step.guard"
  while [ "$_left" -gt 0 ]; do
    read -r _event _subject _code _node <&8 || continue
    case $_event in
      done) _left=$((_left - 1)) ;;
      failed) _worst=$((_worst ? _worst : 1)) && signal_step KILL ;;
      signal) signal_step "$_subject" ;;
      warn) [ "$ROOST_MPI_TASK" ] || signal_step "$_subject" ;;
      exit) note_exit ;;
    esac
  done
}

note_exit() {
  [ "$_wait" ] && in_background stop_after "$_wait" 0 "the first task exited $_wait s ago"
  _wait=
  case $_code in 0 | '' | *[!0-9]*) return ;; esac
  _worst=$((_code > _worst ? _code : _worst))
  case $_code in
    130) _how=Interrupt ;;
    134) _how=Aborted ;;
    137) _how=Killed ;;
    139) _how='Segmentation fault' ;;
    143) _how=Terminated ;;
    *) _how="Exited with exit code $_code" ;;
  esac
  echo "srun: error: $_node: task $_subject: $_how" >&2
  [ "$_kill_after" ] && in_background stop_after 0 "$_kill_after" 'terminating the step, because a task failed'
  _kill_after=
}

# Fetches the files that tasks wrote on these nodes, and exits with the step's status.
end_step() {
  trap '' $_signals
  [ $# = 0 ] || (exec 7>&- && ask collect "$@") || _worst=$((_worst ? _worst : 1))
  close_step
  exit "$_worst"
}
