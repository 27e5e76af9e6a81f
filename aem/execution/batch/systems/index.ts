import type { BatchSystem } from '../batch-system.ts'
import { gridengine } from './gridengine.ts'
import { htcondor } from './htcondor.ts'
import { loadleveler } from './loadleveler.ts'
import { lsf } from './lsf.ts'
import { pbs } from './pbs.ts'
import { slurm } from './slurm.ts'
import { torque } from './torque.ts'

export { mebibytesOf } from './amounts.ts'

/** The supported batch systems, by their names in the configuration. */
export const BATCH_SYSTEMS: Readonly<Record<string, BatchSystem>> = Object.fromEntries(
  [slurm, pbs, torque, gridengine, htcondor, lsf, loadleveler].map((system) => [system.name, system]),
)
