import { shorten } from '../base/index.ts'
import type { JobReply, JobRequest, UnitOrder } from '../model/index.ts'
import type { WorkerPorts } from '../ports/index.ts'

export type RequestOf<Type extends JobRequest['type']> = Extract<JobRequest, { type: Type }>

export function confirmed(
  { leaseMs, frozenMsMax, isAwaited, revision }: UnitOrder,
  { quotas }: Pick<WorkerPorts, 'quotas'>,
): JobReply {
  return {
    type: 'confirmed',
    ...(leaseMs !== undefined && { isLeased: true }),
    ...(frozenMsMax !== undefined && { frozenMsMax }),
    ...(isAwaited && { isAwaited }),
    ...(revision !== undefined && { revision }),
    ...(quotas && { enforcesQuotas: true }),
  }
}

export function refused(reason: string): JobReply {
  return { type: 'refused', reason: shorten(reason) }
}
