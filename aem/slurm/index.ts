export { CLUSTER_NAME, COMMANDS_DIRECTORY_PREFIX, showHosts, SLURM_VERSION, withoutSlurmCommands } from './cluster.ts'
export { optionLines, optionsIn, parseArguments, usageError, type Arguments, type Syntax } from './getopt.ts'
export { parseSrunOptions, SRUN_HELP, SRUN_SYNTAX } from './srun-options.ts'
