import { GROUP_CHARS_MAX, GROUP_COUNT_MAX, shape, VOTERS_MAX } from '../../overlay/index.ts'
import type { Shape, ShapeOf } from '../../overlay/index.ts'
import { BATCH_COUNT_MAX, DETAIL_CHARS_MAX, PAGE_WEIGHT_MAX, TARGETS_COUNT_MAX } from './limits.ts'
import { signedShape as signed } from './orders.ts'
import { repairRecordShape, type RepairSnapshot } from './repair/index.ts'

const { boolean, list, oneOf, optional, peerId: node, record, union } = shape
const count = shape.integer()
const name = shape.text(256)
const detail = optional(shape.text(DETAIL_CHARS_MAX))
export const chunkShape = shape.bytes(PAGE_WEIGHT_MAX)

/**
 * `retrying` has failed before and may still be drained. `declined` is the machine's or its owner's decision, and
 * `skipped` an admin's. `missed` was unreachable, and catches up later.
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
export const targetShape = record({ id: node, name, state: oneOf(...TARGET_STATES), detail })
/** The right to be out of service. Only in the phase `updating` may the machine go down. */
export const slotShape = record({ node, number: count, rollout: count, phase: oneOf('draining', 'updating') })
/** How a machine has ended its turn. After `withdrawn` it is unchanged, and gets another turn. */
export const outcomeShape = record({ state: oneOf('done', 'failed', 'declined', 'withdrawn'), detail })
const progressShape = record({
  mode: oneOf('running', 'paused', 'failed', 'cancelled'),
  /** Stays set while late machines catch up. */
  hasCompleted: boolean,
  sequence: count,
  allowsOutage: boolean,
  /** The latest request to resume, which lets machines repeat a failed step. */
  resume: optional(signed),
})
const repairRow: Shape<RepairSnapshot[number]> = (value, path) => ({
  ...repairRecordShape(value, path),
  ...record({ node })(value, path),
})

/** A version and a list of targets are uploaded in parts, of which the last one takes effect. */
const part = { signed, part: count, isLast: boolean }
const uploads = {
  store: record({ ...part, bytes: chunkShape }),
  start: record({ ...part, targets: list(record({ id: node, name }), TARGETS_COUNT_MAX) }),
}
const nodes = { rollout: count, nodes: list(node, BATCH_COUNT_MAX) }

/** A command with an `epoch` was decided from a survey. It is refused if the budget has been drawn on since. */
export const fleetCommand = union({
  ...uploads,
  control: record({ signed }),
  'forget-repair': record({ signed }),
  join: record({ rollout: count, name }),
  repair: record({ wanted: repairRecordShape, epoch: optional(count), objection: detail }),
  grant: record({ ...nodes, epoch: count }),
  approve: record({ ...nodes, epoch: count }),
  miss: record(nodes),
  release: record({ ended: list(record({ node, slot: count, outcome: outcomeShape }), TARGETS_COUNT_MAX) }),
})

/** The rows of the tables that clients read page by page. */
export const TABLES = {
  versions: record({ version: count, signed, chunksCount: count }),
  rollouts: record({
    signed,
    state: oneOf(...ROLLOUT_STATES),
    sequence: count,
    counts: shape.table(count, { countMax: 32, keyCharsMax: 32 }),
    waitingFor: detail,
  }),
  targets: targetShape,
  /** The profile rollouts that late machines follow, with the caller's state in each. */
  deployments: record({ signed, isStalled: boolean, state: optional(oneOf(...TARGET_STATES)) }),
  repairs: repairRow,
  /** The machines that are out of service. `abandoned` was skipped in mid-change, and may be down for good. */
  holders: record({ node, phase: oneOf('draining', 'updating', 'abandoned') }),
}
export type Table = keyof typeof TABLES
export type Row<Name extends Table> = ShapeOf<(typeof TABLES)[Name]>

export const fleetQuery = union({
  rows: record({ table: oneOf(...(Object.keys(TABLES) as Table[])), id: optional(count), after: shape.text(64) }),
  chunk: record({ version: count, index: count }),
  budget: record({}),
  assignment: record({}),
})
export const budgetShape = record({ epoch: count, open: optional(record({ id: count, minAvailableCount: count })) })
/** The caller's slot, if it has one. */
export const assignmentShape = record({
  leader: node,
  turn: optional(record({ slot: slotShape, isWanted: boolean, signed, resume: optional(signed) })),
})

export const snapshotRow = union({
  epoch: record({ epoch: count }),
  version: record({ signed }),
  chunk: record({ bytes: chunkShape }),
  rollout: record({ signed, progress: progressShape }),
  target: record({ target: targetShape }),
  slot: record({ slot: slotShape }),
  repair: record({ record: repairRow }),
  upload: record({ peer: node, command: union(uploads) }),
})

/** The leader's request to a machine that holds a slot. */
export interface StepRequest {
  readonly slot: number
  readonly verb: 'poll' | 'drain' | 'update' | 'withdraw'
}
export const stepReply = union({
  unknown: record({}),
  draining: record({ detail }),
  idle: record({}),
  updating: record({ detail }),
  ended: record({ outcome: outcomeShape }),
})
/** A machine's account of itself, and of the groups in which it has a replica. */
export const probeShape = record({
  isInService: boolean,
  groups: list(
    record({ id: shape.text(GROUP_CHARS_MAX), voters: list(node, VOTERS_MAX), hasLeader: boolean }),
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
