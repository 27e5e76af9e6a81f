import { GROUP_CHARS_MAX, GROUP_COUNT_MAX, shape, VOTERS_MAX } from '../../../overlay/index.ts'
import type { Shape, ShapeOf } from '../../../overlay/index.ts'
import { BATCH_COUNT_MAX, DETAIL_CHARS_MAX, PAGE_WEIGHT_MAX, TARGETS_COUNT_MAX } from './limits.ts'
import { signedShape as signed } from './orders.ts'
import { repairRecordShape, type RepairSnapshot } from './repair/index.ts'

const node = shape.peerId
const count = shape.integer()
const name = shape.text(256)
const detail = shape.optional(shape.text(DETAIL_CHARS_MAX))
export const chunkShape = shape.bytes(PAGE_WEIGHT_MAX)

/**
 * `retrying` has failed before and may still be drained. `declined` is the machine's or its owner's decision, and
 * `skipped` an admin's. `missed` was unreachable, and catches up later with a profile.
 */
export const TARGET_STATES = [
  'pending',
  'retrying',
  'draining',
  'updating',
  'done',
  'failed',
  'declined',
  'skipped',
  'missed',
] as const
export const ROLLOUT_STATES = ['running', 'paused', 'failed', 'cancelled', 'completed'] as const

/** A machine that a rollout has selected. */
export const targetShape = shape.record({ id: node, name, state: shape.oneOf(...TARGET_STATES), detail })
/** The right to be out of service. Only in the phase `updating` may the machine go down. */
export const slotShape = shape.record({
  node,
  number: count,
  rollout: count,
  phase: shape.oneOf('draining', 'updating'),
})
/** How a machine has ended its turn. After `withdrawn` it is unchanged, and gets another turn. */
export const outcomeShape = shape.record({ state: shape.oneOf('done', 'failed', 'declined', 'withdrawn'), detail })
const progressShape = shape.record({
  mode: shape.oneOf('running', 'paused', 'failed', 'cancelled'),
  /** Stays set while late machines catch up. */
  hasCompleted: shape.boolean,
  sequence: count,
  allowsOutage: shape.boolean,
  /** The latest request to resume, which lets machines repeat a failed step. */
  resume: shape.optional(signed),
})
const repairRow: Shape<RepairSnapshot[number]> = (value, path) => ({
  ...repairRecordShape(value, path),
  ...shape.record({ node })(value, path),
})

/** A version and a list of targets are uploaded in parts, of which the last one takes effect. */
const part = { signed, part: count, isLast: shape.boolean }
const uploads = {
  store: shape.record({ ...part, bytes: chunkShape }),
  start: shape.record({ ...part, targets: shape.list(shape.record({ id: node, name }), TARGETS_COUNT_MAX) }),
}
const nodes = { rollout: count, nodes: shape.list(node, BATCH_COUNT_MAX) }

/** A command with an `epoch` was decided from a survey. It is refused if the budget has been drawn on since. */
export const fleetCommand = shape.union({
  ...uploads,
  control: shape.record({ signed }),
  'forget-repair': shape.record({ signed }),
  join: shape.record({ rollout: count, name }),
  repair: shape.record({ wanted: repairRecordShape, epoch: shape.optional(count), objection: detail }),
  grant: shape.record({ ...nodes, epoch: count }),
  approve: shape.record({ ...nodes, epoch: count }),
  miss: shape.record(nodes),
  release: shape.record({
    ended: shape.list(shape.record({ node, slot: count, outcome: outcomeShape }), TARGETS_COUNT_MAX),
  }),
})

/** The rows of the tables that clients read page by page. */
export const TABLES = {
  versions: shape.record({ version: count, signed, chunksCount: count }),
  rollouts: shape.record({
    signed,
    state: shape.oneOf(...ROLLOUT_STATES),
    sequence: count,
    counts: shape.table(count, { countMax: 32, keyCharsMax: 32 }),
    waitingFor: detail,
  }),
  targets: targetShape,
  /** The profile rollouts that late machines follow, with the caller's state in each. */
  deployments: shape.record({ signed, isStalled: shape.boolean, state: shape.optional(shape.oneOf(...TARGET_STATES)) }),
  repairs: repairRow,
  /** The machines that are out of service. `abandoned` was skipped in mid-change, and may be down for good. */
  holders: shape.record({ node, phase: shape.oneOf('draining', 'updating', 'abandoned') }),
}
export type Table = keyof typeof TABLES
export type Row<Name extends Table> = ShapeOf<(typeof TABLES)[Name]>

export const fleetQuery = shape.union({
  rows: shape.record({
    table: shape.oneOf(...(Object.keys(TABLES) as Table[])),
    id: shape.optional(count),
    after: shape.text(64),
  }),
  chunk: shape.record({ version: count, index: count }),
  budget: shape.record({}),
  assignment: shape.record({}),
})
export const budgetShape = shape.record({
  epoch: count,
  open: shape.optional(shape.record({ id: count, minAvailableCount: count })),
})
/** The caller's slot, if it has one. */
export const assignmentShape = shape.record({
  leader: node,
  turn: shape.optional(
    shape.record({ slot: slotShape, isWanted: shape.boolean, signed, resume: shape.optional(signed) }),
  ),
})

export const snapshotRow = shape.union({
  epoch: shape.record({ epoch: count }),
  version: shape.record({ signed }),
  chunk: shape.record({ bytes: chunkShape }),
  rollout: shape.record({ signed, progress: progressShape }),
  target: shape.record({ target: targetShape }),
  slot: shape.record({ slot: slotShape }),
  repair: shape.record({ record: repairRow }),
  upload: shape.record({ peer: node, command: shape.union(uploads) }),
})

/** The leader's request to a machine that holds a slot. */
export interface StepRequest {
  readonly slot: number
  /** The date of the order. A group that was recovered or created afresh reuses the numbers of slots and rollouts. */
  readonly signedAtMs: number
  readonly verb: 'poll' | 'drain' | 'update' | 'withdraw'
}
export const stepReply = shape.union({
  unknown: shape.record({}),
  draining: shape.record({ detail }),
  idle: shape.record({}),
  updating: shape.record({ detail }),
  ended: shape.record({ outcome: outcomeShape }),
})
/** A machine's account of itself, and of the groups in which it has a replica. */
export const probeShape = shape.record({
  isInService: shape.boolean,
  groups: shape.list(
    shape.record({ id: shape.text(GROUP_CHARS_MAX), voters: shape.list(node, VOTERS_MAX), hasLeader: shape.boolean }),
    GROUP_COUNT_MAX,
  ),
})

export type Target = ShapeOf<typeof targetShape>
export type Slot = ShapeOf<typeof slotShape>
export type Outcome = ShapeOf<typeof outcomeShape>
export type Progress = ShapeOf<typeof progressShape>
export type FleetCommand = ShapeOf<typeof fleetCommand>
export type CommandOf<Type extends FleetCommand['type']> = Extract<FleetCommand, { type: Type }>
export type FleetQuery = ShapeOf<typeof fleetQuery>
export type Assignment = ShapeOf<typeof assignmentShape>
export type SnapshotRow = ShapeOf<typeof snapshotRow>
export type StepReply = ShapeOf<typeof stepReply>
export type Probe = ShapeOf<typeof probeShape>

/** Makes text fit a `detail` field: one short line without control characters. */
export function detailOf(text: string): string {
  return text.replaceAll(/\p{Cc}+/gu, ' ').slice(0, DETAIL_CHARS_MAX)
}
