#!/bin/bash
#SBATCH --job-name=fit
#SBATCH --array=0-3
#SBATCH --time=5:00
#SBATCH --output=fit-%a.log

files=(data/*.csv)
file=${files[$SLURM_ARRAY_TASK_ID]}
echo "fitting $file"
srun sh fit.sh "$file"
