import { isVoName, QUEUE_EXPRESSION_CHARS_MAX } from '../../../overlay/index.ts'
import type { FieldReader } from './fields/index.ts'
import { NAME_CHARS_MAX } from './limits.ts'

/** A job's queue, with its condition at submission. It is kept apart from `where`, which the owner can update. */
export interface JobQueue {
  readonly name: string
  readonly where?: string
}

/** Parses `queue`: a name, or the mapping that the client makes of it. */
export function readQueue(job: FieldReader): JobQueue | undefined {
  const value = job.take('queue')
  if (value === undefined) return undefined
  const table = typeof value === 'object' && !Array.isArray(value) ? job.table('queue') : undefined
  const name = table ? table.scalar('name', NAME_CHARS_MAX) : job.scalar('queue', NAME_CHARS_MAX)
  const where = table?.expression('where', QUEUE_EXPRESSION_CHARS_MAX)
  table?.refuseOthers({})
  if (!isVoName(name)) throw job.fault(['queue'], 'expected the name of one queue')
  return { name, ...(where !== undefined && { where }) }
}
