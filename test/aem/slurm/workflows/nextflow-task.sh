#!/bin/bash
#SBATCH -J nf-align
#SBATCH -o .command.log
#SBATCH --no-requeue
#SBATCH --signal B:USR2@30
#SBATCH -t 00:20:00
# Behaves like the wrapper of a Nextflow task: it marks the start, and reports a status however it ends.
on_exit() { printf %s "${status:-$?}" >.exitcode; }
on_term() { kill "$!"; }
main() {
    trap on_exit EXIT
    trap on_term TERM INT USR2
    touch .command.begin
    { echo "attempt $ROOST_ATTEMPT" >>aligned; [ "$ROOST_ATTEMPT" -gt 1 ] || sleep 600; } &
    wait "$!"
    status=$?
}
main
