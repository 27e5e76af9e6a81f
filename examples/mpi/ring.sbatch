#!/bin/sh
#SBATCH --nodes=2 --ntasks=4
#ROOST checkpoint: { signal: USR1, within: 1m, every: 2m }
[ -e ring ] || mpicc -o ring ring.c || exit
srun ./ring 3000 100
