import { shorten } from '../base/index.ts'
import type { JobReply, JobRequest, UnitOrder } from '../model/index.ts'

export type RequestOf<Type extends JobRequest['type']> = Extract<JobRequest, { type: Type }>

export function confirmed({ leaseMs, frozenMsMax, isAwaited, revision }: UnitOrder): JobReply {
  return {
    type: 'confirmed',
    ...(leaseMs !== undefined && { isLeased: true }),
    ...(frozenMsMax !== undefined && { frozenMsMax }),
    ...(isAwaited && { isAwaited }),
    ...(revision !== undefined && { revision }),
  }
}

export function refused(reason: string): JobReply {
  return { type: 'refused', reason: shorten(reason) }
}
