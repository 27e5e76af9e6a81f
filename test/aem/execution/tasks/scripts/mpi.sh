#!/bin/bash
#SBATCH --nodes=2 --ntasks-per-node=2 --time=5 --output=mpi.out
set -e
mkdir build && cd build
mpicc -o ranks ../ranks.c
mpirun "$PWD/ranks" mpirun
srun ./ranks srun
srun -N1 -n1 ./ranks alone
printf '#!/bin/sh\nexec ./ranks hidden\n' >wrapper && chmod +x wrapper
srun -n2 ./wrapper 2>&1 | grep -o 'srun --mpi=pmix' | uniq
grep . ./*-[0-9]
