import type { PeerId } from '../../../overlay/index.ts'
import { spanText } from '../base/index.ts'
import { canResume, isInPlace, RESUMED_UNITS_MAX, resumeOf } from '../jobspec/index.ts'
import type { EarlierFiles, UnsavedAttempt } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'
import type { JobEvent } from './events.ts'
import type { JobView, UnitView } from './job-view.ts'
import { savedUnits } from './size.ts'

/** The log's record of the files that a resumable job has written (`controller/file-saver.ts`). */

/** The longest that a unit holds its cores for a machine that is away with its files: one night. */
const AWAITED_MS_MAX = 16 * 3_600_000

type CopyEvent = Extract<JobEvent, { readonly type: 'checkpointed' | 'checkpoint-failed' }>

/** Applies the outcome of a copy. Only the newest copy is kept. */
export function afterCopy(view: JobView, event: CopyEvent): JobView {
  const { unsaved, warning, ...job } = view
  const { attempt } = unsaved ?? view
  const { checkpoint: number, atMs } = event
  const checkpoints = { lastNumber: number, lastAtMs: atMs, kept: view.checkpoints?.kept ?? [] }
  const warned = event.warning !== undefined && { warning: { attempt, text: event.warning } }
  // A log that a replica before 0.3 has stored can lack the snapshots.
  if (event.type === 'checkpoint-failed' || !event.snapshots)
    return { ...view, checkpoints, ...warned, ...(unsaved && { unsaved: { ...unsaved, hasFailed: true } }) }
  const { unitsCount, bytes, keepers, snapshots } = event
  const [previous] = checkpoints.kept
  // A copy without changes protects no more work than the previous one.
  const same = previous?.snapshots?.join() === snapshots.join() ? previous : undefined
  const addedMs = unsaved?.workMs ?? workSinceCopyMs(view, atMs)
  const workMs = bytes > 0 ? (previous?.workMs ?? 0) + (same ? 0 : addedMs) : 0
  const copy = { number, atMs: same?.atMs ?? atMs, attempt, unitsCount, bytes, keepers, snapshots, workMs }
  return {
    ...job,
    checkpoints: { ...checkpoints, kept: [copy] },
    ...(warning && warning.attempt !== attempt && { warning }),
    ...warned,
  }
}

/** Describes the current attempt for a copy. Returns undefined unless the job resumes and all its units have started. */
export function unsavedAttemptOf(view: JobView): UnsavedAttempt | undefined {
  if (!resumeOf(view.description)) return undefined
  // The units that only run tasks are released when the command ends, but may still have files.
  const all = savedUnits(view)
  const units = all.flatMap((unit) =>
    unit.unitId && unit.node && hasRun(unit) ? [{ unitId: unit.unitId, node: unit.node }] : [],
  )
  if (units.length === 0 || units.length < all.length || units.length > RESUMED_UNITS_MAX) return undefined
  return {
    attempt: view.attempt,
    units,
    workMs: unsavedWorkMs(view),
    isLost: all.some(({ state }) => state === 'lost'),
  }
}

/** Returns the files that a unit of a resumable job starts with on a node, if there are any. `replicas` are the log's current ones. */
export function earlierFilesOf(
  view: JobView,
  index: number,
  node: PeerId,
  replicas: readonly PeerId[],
): EarlierFiles | undefined {
  const { snapshots: all = [], keepers: first = [], workMs: savedMs = 0 } = view.checkpoints?.kept.at(-1) ?? {}
  const keepers = [...new Set([...first, ...replicas])].slice(0, REPLICAS_COUNT_MAX + 1)
  const workMs = Math.min(Math.ceil(savedMs), AWAITED_MS_MAX)
  const snapshots = view.description.tasks ? all : all.slice(index, index + 1)
  // The units of a gang must all start from the same copy.
  const [only, ...others] = view.unsaved?.units ?? []
  if (only?.node === node && others.length === 0 && index === 0)
    return { snapshots, keepers, workMs, unitId: only.unitId }
  return snapshots.length > 0 ? { snapshots, keepers, workMs } : undefined
}

/** Returns the warning for a job that has to repeat an interrupted attempt from its beginning. */
export function startOverWarning(view: JobView): string | undefined {
  const { description, retrying, checkpoints, attempt, units } = view
  const keepsFiles = resumeOf(description) || isInPlace(description.stage) || checkpoints?.kept.length
  if (!units.some(hasRun) || keepsFiles || retrying?.cause === 'exit') return undefined
  const flag = canResume(description) ? '--resume' : '--checkpoint-every'
  // A lost unit ends when that is noticed, which can be long after its machine has stopped.
  const limit = retrying?.cause === 'node-loss' ? 'up to ' : ''
  const loss = `the job starts over after attempt ${attempt}, losing ${limit}${spanText(unsavedWorkMs(view))} of work`
  const fetch = `\`roost get ${view.id} --attempt ${attempt}\` fetches those of this attempt from its machine`
  return `${loss}; submit it with ${flag} to keep the files that it writes; ${fetch}`
}

/** Returns the warnings in an event of a job or an array. */
export function warningsIn(event: JobEvent): string[] {
  if (event.type === 'elements')
    return event.events.flatMap((one) => warningsIn(one.event).map((text) => `element ${one.element}: ${text}`))
  return 'warning' in event && event.warning !== undefined ? [event.warning] : []
}

/** Returns when a job's data was last saved, or 0 if it never was. */
export function lastSavedAtMs(checkpoints: JobView['checkpoints']): number {
  const { bytes = 0, atMs = 0 } = checkpoints?.kept.at(-1) ?? {}
  return bytes > 0 ? atMs : 0
}

/** Returns how long an attempt that has ended ran after its last copy. */
function unsavedWorkMs(view: JobView): number {
  return workSinceCopyMs(view, Math.max(...view.units.map((unit) => unit.endedAtMs ?? 0)))
}

function workSinceCopyMs({ startedAtMs = Infinity, checkpoints }: JobView, untilMs: number): number {
  return Math.max(0, untilMs - Math.max(startedAtMs, lastSavedAtMs(checkpoints)))
}

function hasRun({ startedAtMs, exit }: UnitView): boolean {
  return startedAtMs !== undefined && exit?.kind !== 'unstartable'
}
