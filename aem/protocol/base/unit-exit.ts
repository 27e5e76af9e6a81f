import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import { publishedTo, REASON_CHARS_MAX, shorten, signalName } from './shapes.ts'
import { unitUsage, type UnitUsage } from './unit-usage.ts'

/**
 * How a unit ended. Besides `exited` and `signalled`:
 * - `timeout`: it reached its time limit or, with `reason`, the end of its owner's quota.
 * - `oom`: it was killed for lack of memory. `reason` names the limit.
 * - `over-quota`: its sandbox exceeded the disk quota.
 * - `unstartable`: no process ever ran.
 * - `vanished`: the process left no exit record, for example after a power loss.
 * - `unleased`: its lease or, with `reason`, its quota grant expired.
 * - `unpublished`: it exited with 0, but its outputs could not be copied to their volume, or to the backup that its node requires.
 */
export type UnitExit =
  /** `publishedTo` is the volume directory that received the outputs. */
  | { readonly kind: 'exited'; readonly code: number; readonly publishedTo?: string }
  | { readonly kind: 'signalled'; readonly signal: string; readonly reason?: string }
  | { readonly kind: 'timeout'; readonly reason?: string }
  | { readonly kind: 'oom'; readonly reason?: string }
  | { readonly kind: 'over-quota'; readonly quotaBytes: number }
  | { readonly kind: 'unstartable'; readonly reason: string }
  | { readonly kind: 'vanished'; readonly reason: string }
  | { readonly kind: 'unleased'; readonly reason?: string }
  | { readonly kind: 'unpublished'; readonly reason: string }

/** Starts the reason of a set-up failure. Do not reword it: it is sent and stored. */
const SETUP_FAILED = 'set-up failed on the node: '

/** Returns the exit of a unit whose command never ran because its node's shim, cgroups or isolation failed. */
export function setupFailure(why: string): UnitExit & { readonly kind: 'unstartable' } {
  return { kind: 'unstartable', reason: shorten(SETUP_FAILED + why) }
}

export function isSetupFailure(exit: UnitExit | undefined): boolean {
  return exit?.kind === 'unstartable' && exit.reason.startsWith(SETUP_FAILED)
}

export const OUTPUT_STREAMS = ['stdout', 'stderr'] as const

export type OutputStream = (typeof OUTPUT_STREAMS)[number]

const reason = shape.text(REASON_CHARS_MAX)

const exitShape = (kind: string): Shape<object> => {
  if (kind === 'exited') return shape.record({ code: shape.integer(0, 255), publishedTo: shape.optional(publishedTo) })
  if (kind === 'signalled') return shape.record({ signal: signalName, reason: shape.optional(reason) })
  if (kind === 'over-quota') return shape.record({ quotaBytes: shape.integer() })
  if (kind === 'unstartable' || kind === 'vanished' || kind === 'unpublished') return shape.record({ reason })
  if (kind === 'timeout' || kind === 'oom' || kind === 'unleased')
    return shape.record({ reason: shape.optional(reason) })
  return shape.record({})
}

const exitKind = shape.record({
  kind: shape.oneOf(
    'exited',
    'signalled',
    'timeout',
    'oom',
    'over-quota',
    'unstartable',
    'vanished',
    'unleased',
    'unpublished',
  ),
})

export const unitExit: Shape<UnitExit> = (value, path) => {
  const { kind } = exitKind(value, path)
  return { kind, ...exitShape(kind)(value, path) } as UnitExit
}

/** A worker's report of a unit's end. */
export type UnitEnd = {
  readonly exit: UnitExit
  readonly usage?: UnitUsage
  /** The streams with no output, which clients need not fetch. */
  readonly empty?: readonly OutputStream[]
  readonly hasNoFiles?: boolean
  /** The node that has a backup of the unit's output and files already. */
  readonly backedUpOn?: PeerId
  readonly warning?: string
}

/** The warning for processes that outlive a unit's command. Scripts embed it in single quotes. */
export const LEFTOVERS_WARNING =
  'background processes outlived the command and were killed, which counts as a failure; end the command with `wait` to let them finish, or pass `--background kill` if they do not matter'

/** Ends the warnings for files that a unit has left outside its sandbox. The log stores them, so they name no file. */
export const STRAY_FILES_WARNING = 'are not fetched; `roost logs` names them'

export const unitEndFields = {
  exit: unitExit,
  usage: shape.optional(unitUsage),
  empty: shape.optional(shape.list(shape.oneOf(...OUTPUT_STREAMS), OUTPUT_STREAMS.length)),
  hasNoFiles: shape.optional(shape.boolean),
  backedUpOn: shape.optional(shape.peerId),
  warning: shape.optional(reason),
} as const

/** The variable with which a worker asks a command to announce the files that it redirects its output to. */
export const REDIRECT_VARIABLE = 'ROOST_REDIRECTS'
