export { dependencyFields } from './dependency-list.ts'
export { SBATCH_OPTIONS } from './option-table.ts'
export { readSbatch } from './sbatch.ts'
