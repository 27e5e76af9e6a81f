#!/bin/bash -l
#SBATCH --ntasks=2 --nodes=1 --output=login.out
set -euo pipefail
module load tool/1
srun printenv TOOL
. /etc/profile
bash -c 'srun -n1 echo nested'
