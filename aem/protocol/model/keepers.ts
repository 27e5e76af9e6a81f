import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'

/** The most nodes that a log names as the keepers of a job's data. Those that have long been down give way first. */
export const KEEPERS_COUNT_MAX = 16

export const keeperList: Shape<readonly PeerId[]> = shape.list(shape.peerId, KEEPERS_COUNT_MAX)

/** Returns whether a job's units start from its folder. One that resumes from a checkpoint finds the folder there. */
export function needsFolder({ description }: { readonly description: JobDescription }): boolean {
  return description.stage.snapshot !== undefined && !description.checkpoint?.from
}

/** Returns whether a job has a folder, input files or secrets, which its keepers store. */
export function needsKeepers(job: {
  readonly description: JobDescription
  readonly inputs: readonly unknown[]
}): boolean {
  return needsFolder(job) || job.inputs.length > 0
}
