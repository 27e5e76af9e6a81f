# srun. The daemon interprets its options, so this script only adds what must be looked up inside the unit.

# Arguments: a number of files, the text of each, and srun's arguments.
ask_srun() {
  _mpi=
  names_mpi_program "$@" || { [ "$1" != 0 ] && (set -f && names_mpi_program $*); } && _mpi=program
  find_launcher mpirun && _mpi="$_mpi launcher"
  ask srun "$_mpi" "$@"
}

ask_srun 0 "$@"
