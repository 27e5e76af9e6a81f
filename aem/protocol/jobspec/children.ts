import { isJobId, type JobId } from '../base/index.ts'
import type { FieldReader } from './fields/index.ts'

/** The highest limit that `children` can set, for jobs and for cores. */
export const CHILDREN_MAX = 10_000_000

/** The limits on the jobs that a job submits. */
export interface ChildLimits {
  /** How many it and its descendants may submit. Each array element counts, unless a later attempt has replaced it. */
  readonly count: number
  /** How many cores they may have at once. Default: no limit. */
  readonly cores?: number
}

/** What a controller records in a child about the job that submitted it. */
export interface Parent {
  /** The job that holds the owner's grant. `Lineage` says which of its family submitted the child. */
  readonly job: JobId
  /** The node on which the submitter ran, and which therefore wrote the description, or a hash if several had a hand in it. */
  readonly node: string
  /** A copy of the parent's limit, which outlasts the parent's log. */
  readonly cores?: number
  /** Set if only the owner's own machines took part in the submission, and the parent was not isolated. */
  readonly trusted?: true
}

/** Parses `children`, which is a count or `{ count, cores }`. */
export function readChildren(job: FieldReader): ChildLimits | undefined {
  const table = typeof job.take('children') === 'object' ? job.table('children') : undefined
  const count = table ? table.count('count', CHILDREN_MAX) : job.count('children', CHILDREN_MAX, 0)
  const cores = table?.count('cores', CHILDREN_MAX)
  table?.refuseOthers({})
  if (table && !count) throw table.fault([], 'say how many jobs it may submit, with `count` or --children')
  if (!count) return undefined
  const conflict = ['array', 'each', 'reserve', 'attach'].find((name) => job.take(name) !== undefined)
  if (conflict) throw job.fault(['children'], `\`children\` and \`${conflict}\` cannot be combined`)
  return { count, ...(cores !== undefined && { cores }) }
}

export function readParent(job: FieldReader): Parent | undefined {
  const table = job.table('parent')
  if (!table) return undefined
  const [id = '', node = ''] = [table.text('job', 64), table.text('node', 64)]
  const [cores, trusted] = [table.count('cores', CHILDREN_MAX), table.flag('trusted')]
  table.refuseOthers({})
  if (!isJobId(id) || !/^\w+$/.test(node)) throw table.fault([], 'roost sets this field when a job submits a job')
  return { job: id, node, ...(cores !== undefined && { cores }), ...(trusted && { trusted }) }
}
