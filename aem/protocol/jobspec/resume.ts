import { parseDurationMs } from '../../../overlay/index.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'
import type { Interactive } from './runtime/index.ts'
import { isInPlace } from './staging/index.ts'

/** The most units of a resumable job. One log event lists a hash for each. */
export const RESUMED_UNITS_MAX = 256

/** The usual commands that do nothing for hours. */
const IDLING = /^(?:exec )?(?:sleep (?:inf(?:inity)?|[\d.]+[hd]|\d{5,})|tail -[fF] \/dev\/null)\s*$/

const EVERY_MS_MIN = 1_000
const EVERY_MS_MAX = 366 * 86_400_000

/** Makes each attempt of a job start with the files that the previous one wrote. */
export interface Resume {
  /** The interval between copies of a running job's files. */
  readonly everyMs?: number
}

/** Parses `resume`. `false` is kept, because it overrides a default. */
export function readResume(job: FieldReader, { nodes }: { readonly nodes: number }): Resume | false | undefined {
  const value = job.take('resume')
  if (value === undefined || value === false) return value
  if (value !== true && typeof value !== 'object')
    throw malformedJob(['resume'], 'expected true, false or `{ every: 10m }`')
  const conflict = ['checkpoint', 'reserve', 'attach'].find((name) => job.take(name))
  if (conflict) throw malformedJob(['resume'], `\`resume\` and \`${conflict}\` cannot be combined`)
  if (nodes > RESUMED_UNITS_MAX)
    throw malformedJob(['resume'], `a job on more than ${RESUMED_UNITS_MAX} nodes cannot resume; use \`checkpoint\``)
  const table = value === true ? undefined : job.table('resume')
  const everyMs = table?.quantity('every', parseInterval, 'a duration from 1s to 366 days, such as `10m`')
  table?.refuseOthers({})
  return everyMs === undefined ? {} : { everyMs }
}

function parseInterval(text: unknown): number | undefined {
  const ms = parseDurationMs(text)
  return ms !== undefined && ms >= EVERY_MS_MIN && ms <= EVERY_MS_MAX ? ms : undefined
}

/** The fields of a description that decide whether it resumes. */
interface ResumeFields extends Partial<Record<'checkpoint' | 'reserve' | 'attached' | 'tasks' | 'service', object>> {
  readonly run?: string | readonly string[]
  readonly resume?: Resume | false
  readonly interactive?: Interactive
  readonly nodes: number
  readonly graceMs?: number
  readonly stage: Parameters<typeof isInPlace>[0]
  readonly retries: { readonly nodeLoss: number; readonly exit: number }
}

/**
 * Returns how a job's files are carried between its attempts, or undefined if they are not. It is the default for a batch
 * script, and for a job that a person works in. Their descriptions have no `resume` field.
 */
export function resumeOf(job: ResumeFields): Resume | undefined {
  if (job.resume === false || !canResume(job)) return undefined
  return job.resume ?? (isBatchScript(job) || isWorkspace(job) ? {} : undefined)
}

function isBatchScript({ tasks, graceMs, interactive }: ResumeFields): boolean {
  return tasks !== undefined && graceMs !== undefined && !interactive
}

/** Recognises a server behind a forwarded port, such as JupyterLab, and a job that only waits for `ssh` or `exec`. */
function isWorkspace({ interactive, run = '' }: ResumeFields): boolean {
  if (interactive) return interactive.ports.length > 0 && !interactive.input
  return IDLING.test(typeof run === 'string' ? run : run.join(' '))
}

/** Returns whether a job can have a second attempt that would otherwise lack the files of the first. */
export function canResume({ checkpoint, reserve, attached, service, nodes, stage, retries }: ResumeFields): boolean {
  if (checkpoint || reserve || attached || service || isInPlace(stage)) return false
  return nodes <= RESUMED_UNITS_MAX && retries.nodeLoss + retries.exit > 0
}
