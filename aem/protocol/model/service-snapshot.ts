import { shape } from '../../../overlay/index.ts'
import {
  attemptNumber,
  eventNumber,
  jobId,
  leaseMs,
  NODES_MAX,
  REASON_CHARS_MAX,
  unitEndFields,
  unitId,
  unitIndex,
  wallMs,
} from '../base/index.ts'
import { COPIES_MAX } from '../jobspec/index.ts'
import { keeperList } from './keepers.ts'
import { keyWraps } from './sealed.ts'

const copy = shape.record({
  index: unitIndex,
  state: shape.oneOf('waiting', 'starting', 'running', 'exited', 'lost'),
  reason: shape.text(REASON_CHARS_MAX),
  node: shape.optional(shape.peerId),
  attempt: shape.optional(attemptNumber),
  unitId: shape.optional(unitId),
  leaseMs: shape.optional(leaseMs),
  exit: shape.optional(unitEndFields.exit),
  startedAtMs: shape.optional(wallMs),
  endedAtMs: shape.optional(wallMs),
  failuresCount: shape.optional(shape.integer()),
  isGivenBack: shape.optional(shape.boolean),
})

/** The fields of a running service's `JobView` that do not follow from its submission. */
export const serviceSnapshot = shape.record({
  attempt: attemptNumber,
  size: shape.integer(1, COPIES_MAX),
  units: shape.list(copy, COPIES_MAX),
  keepers: shape.optional(keeperList),
  activeUnit: shape.optional(unitIndex),
  startedAtMs: shape.optional(wallMs),
  peerListNumber: shape.optional(eventNumber),
  resizes: shape.optional(shape.list(jobId, NODES_MAX)),
  wraps: shape.optional(keyWraps),
  suspension: shape.optional(shape.record({ isOn: shape.boolean, by: shape.peerId })),
})

export type ServiceSnapshot = ReturnType<typeof serviceSnapshot>
