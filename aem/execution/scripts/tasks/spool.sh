# The unit's side of the spool, the directory through which it talks to its daemon (../../tasks/spool.ts).

# Secrets must not reach the disk. Every unit keeps their first values, so that the spool need only hold their names.
keep_secrets() {
  for _name in $_secrets; do eval "export ROOST_SECRET_$_name=\"\$$_name\""; done
}

# Replaces the secrets in `_text` with references. Short values and paths could match by chance, so they are replaced
# only in their own variable. Argument: the name of the variable that the text is from, if any.
hide_secrets() {
  # A batch script has dozens of secrets, and most variables are one of them or too short to hold one.
  eval "_value=\${ROOST_SECRET_$1-}"
  if [ "$_value" ] && [ "$_text" = "$_value" ]; then _text="<ROOST_SECRET_$1>" && return; fi
  [ "$_value" ] || [ ${#_text} -ge 8 ] || return 0
  for _name in $_secrets; do
    eval "_value=\$ROOST_SECRET_$_name"
    case $_value in '') continue ;; [!/]???????*) ;; *) [ "$_name" = "$1" ] || continue ;; esac
    _rest=$_text _text=
    while case $_rest in *"$_value"*) ;; *) false ;; esac; do
      _text="$_text${_rest%%"$_value"*}<ROOST_SECRET_$_name>" _rest=${_rest#*"$_value"}
    done
    _text=$_text$_rest
  done
}

# Prints the arguments and then the environment, each ended by NUL.
print_call() (
  _env=$(command -v env) || _env=/usr/bin/env
  for _text; do hide_secrets; printf '%s\0' "$_text"; done
  for _variable in ${_secrets:+$(env | LC_ALL=C sed -n 's/^\([A-Za-z_][A-Za-z0-9_]*\)=.*/\1/p')}; do
    case $_variable in ROOST_SECRET_*) continue ;; esac
    eval "_text=\$$_variable _before=\$$_variable"
    hide_secrets "$_variable"
    [ "$_text" = "$_before" ] || export "$_variable=$_text"
  done
  for _name in $_secrets; do unset "ROOST_SECRET_$_name"; done
  exec "$_env" -0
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

# Sends a signal to part of the job. Arguments: its name, and `script`, `group` (this process group) or `tasks`.
# scancel calls this too (aem/commands/slurm/scancel.ts).
send_signal() {
  case $2 in
    script) read -r _pid <"$_spool/script" && kill "-$1" "$_pid" ;;
    group) kill "-$1" 0 ;;
    tasks) for _events in "$_spool"/*.events; do [ ! -p "$_events" ] || echo "warn $1" 1<>"$_events"; done ;;
  esac
}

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
    printf '%s\0' "$PWD" "$(umask)" "$_input" $#
    print_call "$@"
  } >"$_step.new" && mv "$_step.new" "$_step.request" || exit 1
  until [ -e "$_step.reply" ]; do await_bell; done 5<>"$_step.reply.bell"
  . "$_step.reply"
}
