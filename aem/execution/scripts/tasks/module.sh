# Defines `module` and `ml` in a job's shell. bash reads this file through BASH_ENV, even after a login profile has
# replaced the PATH.

# Keeps roost's srun and mpirun ahead of those that a module or a profile adds.
_roost_tools_first() {
  case $PATH in "$ROOST_TOOLS/bin":*) ;; *) PATH=$ROOST_TOOLS/bin:$PATH ;; esac
}

module() {
  [ "${ROOST_MODULES-}" = ignore ] && return
  if [ -z "${LMOD_CMD:-${MODULES_CMD-}}" ]; then
    case " $* " in *' purge '* | *' reset '* | *' list '* | *' unload '* | *' rm '*) return ;; esac
    echo "module $*: this node has neither Lmod nor Environment Modules; submit with --ignore-modules to skip this" >&2
    return 1
  fi
  [ "${BASH_VERSION-}" ] && _roost_shell=bash || _roost_shell=sh
  _roost_status=0
  _roost_code=$(BASH_ENV= "${LMOD_CMD:-$MODULES_CMD}" "$_roost_shell" "$@") || _roost_status=$?
  eval "$_roost_code" || _roost_status=$?
  _roost_tools_first
  return "$_roost_status"
}

ml() {
  if [ "${ROOST_MODULES-}" != ignore ] && [ "${LMOD_CMD-}" ]; then
    eval "$("${LMOD_CMD%/*}/ml_cmd" "$@")"
  else
    module ml "$@"
  fi
}

case :$PATH: in *:"$ROOST_TOOLS/bin":*) ;; *) _roost_tools_first ;; esac
