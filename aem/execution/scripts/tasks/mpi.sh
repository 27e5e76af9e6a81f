# Functions for MPI programs. mpirun reads the allocation from Slurm's variables and starts its daemons with srun.

# Sets `_launcher` to the first program of this name on the PATH, other than roost's wrapper.
find_launcher() {
  _rest=$PATH:
  while [ "$_rest" ]; do
    _launcher=${_rest%%:*}/$1 _rest=${_rest#*:}
    [ -x "$_launcher" ] && ! [ "$_launcher" -ef "$_tools/bin/$1" ] && return
  done
  false
}

# Replaces roost's tools on the PATH with srun and scontrol alone, so that the real mpirun can be called by its name.
# Called by its path, Open MPI puts its own directory first, where it may find the srun of a real Slurm.
skip_wrapper() {
  _rest=$PATH: PATH=$_tools/slurm
  while [ "$_rest" ]; do
    [ "${_rest%%:*}" = "$_tools/bin" ] || PATH=$PATH:${_rest%%:*}
    _rest=${_rest#*:}
  done
}

# Checks whether one of srun's arguments is a program that is linked with MPI, or a script that imports mpi4py.
names_mpi_program() {
  for _word; do
    case $_word in
      -*) ;;
      mpirun | mpiexec | */mpirun | */mpiexec) return 1 ;;
      mpi4py | mpi4py.* | *'from mpi4py'* | *'import mpi4py'*) return ;;
      *.py) [ -f "$_word" ] && grep -Eq '^(from|import) mpi4py' "$_word" && return ;;
      *)
        [ -f "$_word" ] || _word=$(command -v -- "$_word")
        [ -f "$_word" ] && [ -x "$_word" ] && ldd "$_word" | grep -Eq 'libmpi(ch)?[._]' && return
        ;;
    esac
  done
  false
} 2>/dev/null

# Drops roost's choice of interfaces if the user or the site has made one (../../tasks/mpi-variables.ts).
yield_network() {
  for _part in btl oob; do
    _name=OMPI_MCA_${_part}_tcp_if_include
    [ "$(printenv "$_name")" = "$ROOST_MPI_NETWORK" ] || continue
    case "$* $(printenv "${_name%include}exclude" >/dev/null && echo "$_name")" in *"$_part"_tcp_if_*) unset "$_name" ;; esac
    grep -qs "^ *${_part}_tcp_if_" "${_launcher%/*}/../etc/openmpi-mca-params.conf" "$HOME/.openmpi/mca-params.conf" &&
      unset "$_name"
  done
}

# Runs mpirun or mpiexec across nodes whose sandboxes have different paths. Paths in the sandbox become relative, and the
# ranks start in the directory of their node's MPI daemon, which srun has mapped.
run_launcher() {
  find_launcher "$1" || { echo "$1: command not found; install MPI on the nodes, or load its module" >&2; exit 127; }
  shift
  yield_network "$@"
  _root=$(cd "$ROOST_SANDBOX" && pwd -P)
  [ "$ROOST_FOLDER" -ef "$_root" ] && _folder=$ROOST_FOLDER || _folder=$_root
  _rest=$(pwd -P)/ _up=
  case $_rest in "$_root"/*) _rest=${_rest#"$_root"/} _up=. ;; *) _rest= ;; esac
  while [ "$_rest" ]; do _rest=${_rest#*/} _up=$_up/..; done
  _directory=${_up:+/proc/self/cwd} _previous=
  [ -e /proc/self/cwd ] || _directory=
  for _word; do
    shift
    for _prefix in "$ROOST_SANDBOX" "$_root" "$_folder"; do
      # A path as short as /data can also be a part of other paths.
      case ${_word%%"$_prefix"*} in -? | '' | *[!A-Za-z0-9_.]) ;; *) continue ;; esac
      case ${_word#*"$_prefix"} in '' | /*) ;; *) continue ;; esac
      case ${_up:+$_word/} in *"$_prefix"/*) _word=${_word%%"$_prefix"*}$_up${_word#*"$_prefix"} ;; esac
    done
    case $_previous in
      -wdir | --wdir | -wd | --wd) case $_word in /*) ;; *) _word=${_directory:-.}/$_word ;; esac ;;
      # srun passes these on with the right paths for each node.
      -x) case $_word in PATH | LD_LIBRARY_PATH | PYTHONPATH) _word=ROOST_JOB ;; esac ;;
    esac
    set -- "$@" "$_word"
    [ "$_word" = : ] && [ "$_directory" ] && set -- "$@" -wdir "$_directory"
    _previous=$_word
  done
  case " $* " in *-wdir\ "$_directory"/* | *-wd\ * | '  ') ;; *) set -- ${_directory:+-wdir "$_directory"} "$@" ;; esac
  export ROOST_MPIRUN=1
  skip_wrapper
  { true 9<&0; } 2>/dev/null || exec </dev/null
  exec 9<&0
  find_detach
  $_detach "${_launcher##*/}" "$@" <&9 9<&- &
  _pid=$!
  for _signal in $_signals; do trap "_interrupted=1; kill -$_signal $_pid 2>/dev/null" "$_signal"; done
  _interrupted=1
  while [ "$_interrupted" ]; do
    _interrupted=
    wait $_pid
    _status=$?
  done
  # mpirun may exit before its srun has fetched the files of the other nodes.
  (ask collect) || _status=$((_status ? _status : 1))
  exit $_status
}
