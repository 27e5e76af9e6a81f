# Snakemake 7: snakemake --profile "$(roost slurm profile snakemake)"
slurm: true
jobs: 50
latency-wait: 30
max-status-checks-per-second: 1
