# Defines `module` and `ml` in a job's shell. bash reads this file through BASH_ENV, even after a login profile has
# replaced the PATH.

# Keeps roost's srun and mpirun ahead of those that a module or a profile adds. Below the wrapper of mpirun, the PATH
# must stay as it is, or a real mpirun that is a bash script could call the wrapper again.
_roost_tools_first() {
  [ "${ROOST_TOOLS-}" ] && [ -z "${ROOST_MPIRUN-}" ] || return 0
  case ${PATH-} in "$ROOST_TOOLS/bin":*) ;; *) PATH=$ROOST_TOOLS/bin:${PATH-} ;; esac
}

_roost_module() {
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

_roost_ml() {
  if [ "${ROOST_MODULES-}" != ignore ] && [ "${LMOD_CMD-}" ]; then
    eval "$("${LMOD_CMD%/*}/ml_cmd" "$@")"
  else
    module ml "$@"
  fi
}

_roost_define() {
  unset -f module ml
  module() { _roost_module "$@"; }
  ml() { _roost_ml "$@"; }
}

# Scripts often source /etc/profile or the like, which replaces the PATH and may define `module` again.
_roost_after_source() {
  _roost_tools_first
  [ -z "${ROOST_MODULES-}${LMOD_CMD-}${MODULES_CMD-}" ] || _roost_define
}

# The redirections keep these commands out of a trace.
{
  _roost_define
  _roost_tools_first
  [ -z "${BASH_VERSION-}" ] || trap '{ _roost_after_source; } 2>/dev/null' RETURN
} 2>/dev/null
