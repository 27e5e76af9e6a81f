# shellcheck shell=sh
# Reports the processes that a command has left running. ../leftovers.ts fills in the LEFTOVER_ settings.

# Sets `_left_name` to the name of a live process, and fails if there is none.
# Arguments: the path of /proc, a pattern for its `PARENT GROUP SESSION`, and further process ids between spaces.
find_leftover() {
  for _left_file in "$1"/[0-9]*/stat; do
    read -r _left_stat <"$_left_file" || continue
    _left_pid=${_left_stat%% *} _left_name=${_left_stat#*\(} _left_ids=${_left_stat##*) }
    _left_name=${_left_name%\)*}
    case $_left_pid:$_left_ids in "$$":* | *:[ZX]\ *) continue ;; esac
    case $_left_name in LEFTOVER_AGENTS) continue ;; esac
    _left_rest=${_left_ids#* * * * }
    _left_ids=${_left_ids%" $_left_rest"}
    case $3 in *" $_left_pid "*) return 0 ;; esac
    # shellcheck disable=SC2254 # The argument is a pattern.
    case ${_left_ids#* } in $2) return 0 ;; esac
  done
  return 1
} 2>/dev/null

# Prints the warning unless all such processes end soon. Returns the command's exit code, which is not 0 after a warning.
# Arguments: that code, then those of `find_leftover`.
report_leftovers() {
  _left_rounds=0 _left_code=$1
  shift
  while find_leftover "$@"; do
    _left_rounds=$((_left_rounds + 1))
    if [ "$_left_rounds" = LEFTOVER_ROUNDS ]; then
      printf '%s%s\n' 'LEFTOVER_MESSAGE' "$_left_name"
      [ "$_left_code" != 0 ] || _left_code=LEFTOVER_CODE
      break
    fi
    sleep 0.05
  done
  return "$_left_code"
}
