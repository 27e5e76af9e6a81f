export { dependencyFields } from './dependency-list.ts'
export { optionsNamed, SBATCH_OPTIONS } from './option-table.ts'
export { invalid, slurmBytes, unsupported, type OptionValue } from './options.ts'
export { readSbatch, type SlurmScript } from './sbatch.ts'
