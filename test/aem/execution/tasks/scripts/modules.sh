#!/bin/sh
#SBATCH --ntasks=2 --nodes=1 --output=modules.out
. /etc/profile
set -eu
module purge
module load tool/1
srun -l sh -c 'echo "${TOOL-none}"' | sort
ml -tool
echo "${TOOL-unloaded}"
