# The unit's side of the spool, the directory through which it talks to its daemon (../../tasks/spool.ts).

# Prints the environment without the values of secrets, which must not reach the disk.
print_environment() (
  for _name in $_secrets; do [ "$_name" = PATH ] || export "$_name="; done
  exec env -0
)

# Waits until the FIFO on descriptor 5 is written to. A daemon on another host cannot do that, so the unit then polls.
await_bell() {
  if [ "$_polls" ]; then sleep 0.2; else read -r _ <&5; fi
}

ring_bells() {
  for _bell in "$1"*.bell*; do [ -p "$_bell" ] && echo 1<>"$_bell"; done
}

# Copies a growing file to stdout. Arguments: the file, the file that marks its end, and optionally the reader's name.
follow() {
  true >>"$1" && mkfifo "$1.bell$3" || return
  while [ -e "$_step" ]; do
    [ -e "$2" ] && { cat; return; }
    cat || return
    await_bell
  done <"$1" 5<>"$1.bell$3"
} 2>/dev/null

# Signals the step's tasks on this node. A task that has not started yet finds `stopped` instead.
signal_tasks() {
  case $1 in KILL | TERM | INT | HUP) echo "$1" >"$_step.stopped" ;; esac
  for _file in "$_step".task*; do
    read -r _pid <"$_file" && { kill "-$1" "-$_pid" || kill "-$1" "$_pid"; }
  done
} 2>/dev/null

# Kills what is left of the step on this node, and removes its files.
close_step() {
  [ -e "$_step" ] && rm -f "$_step" || return 0
  signal_tasks KILL
  for _file in "$_step".helper*; do read -r _pid <"$_file" && kill -KILL "$_pid"; done
  ring_bells "$_step"
  rm -f "$_step".*
} 2>/dev/null

# Sends a command to the daemon, and runs the script that it answers with. Descriptor 7 belongs to this shell alone, so
# a background process sees it close, and cleans up, even if this shell is killed.
ask() {
  _step=$(mktemp "$_spool/XXXXXXXX") && mkfifo "$_step.guard" "$_step.reply.bell" "$_step.events" || exit 1
  (
    trap '' $_signals
    exec >/dev/null 2>&1 9>&- <"$_step.guard"
    read -r _
    close_step
  ) &
  exec 7>"$_step.guard" 8<>"$_step.events"
  {
    [ /dev/stdin -ef /dev/null ] && _input=none || _input=some
    printf '%s\0' "$PWD" "$(umask)" "$_input" $# "$@"
    print_environment
  } >"$_step.new" && mv "$_step.new" "$_step.request" || exit 1
  until [ -e "$_step.reply" ]; do await_bell; done 5<>"$_step.reply.bell"
  . "$_step.reply"
}
