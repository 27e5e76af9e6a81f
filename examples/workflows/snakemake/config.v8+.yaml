# Snakemake 8 and later: snakemake --profile "$(roost slurm profile snakemake)"
executor: slurm
jobs: 50
latency-wait: 30
# Everything but source-cache, which is in your home directory. Other machines do not see that.
shared-fs-usage:
  - persistence
  - input-output
  - software-deployment
  - sources
  - storage-local-copies
slurm-init-seconds-before-status-checks: 10
