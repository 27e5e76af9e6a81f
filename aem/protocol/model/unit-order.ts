import {
  keyedVolumeGrantShape,
  shape,
  type KeyedVolumeGrant,
  type PeerId,
  type Plain,
  type Shape,
} from '../../../overlay/index.ts'
import {
  attemptNumber,
  ELEMENT_INDEX_MAX,
  jobId,
  leaseMs,
  NODES_MAX,
  placedJobId,
  publishedTo,
  statement,
  unitId,
  unitIndex,
  type JobId,
  type UnitId,
} from '../base/index.ts'
import {
  alertsShape,
  ARGUMENTS_COUNT_MAX,
  attachedProcess,
  checkpointPlan,
  CORES_MAX,
  ELEMENTS_COUNT_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  RUN_CHARS_MAX,
  spanShape,
  STAGE_COUNT_MAX,
  URL_CHARS_MAX,
  VOLUMES_COUNT_MAX,
  type Alerts,
  type AttachedProcess,
  type CheckpointPlan,
  type Isolation,
  type RemoteFile,
  type Span,
  type UnitLimits,
} from '../spec/index.ts'
import { savedState, type SavedState } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'

/** All that is needed to run one unit. It follows from what the user signed, not from what a controller says. */
export interface UnitOrder {
  readonly unitId: UnitId
  readonly jobId: JobId
  readonly name: string
  /** From 0, of `count`. */
  readonly index: number
  readonly count: number
  /** Where the job is an element of an array: its index there, and how many elements there are. */
  readonly array?: { readonly index: number; readonly count: number }
  /** The attempt to place the job, from 1. */
  readonly attempt: number
  /** Text for `/bin/sh -c`, or a program with its arguments. */
  readonly run: string | readonly string[]
  /** The unit is this process of the node, which runs already; nothing is begun. */
  readonly attached?: AttachedProcess
  readonly env: Readonly<Record<string, string>>
  readonly cores: number
  readonly memoryBytes?: number
  /** 0 where absent. */
  readonly priority?: number
  readonly limits: UnitLimits
  /** Where present it sees only the system, read-only, and its own sandbox; the network only where `network` is true. */
  readonly isolate?: Isolation
  /** Where present it sees this file system instead: an input file of this name, else an image of the node's. */
  readonly container?: string
  /** Fetched from the controller into the sandbox. */
  readonly inputs: readonly InputFile[]
  /** Fetched into it from where they say. Absent: none. */
  readonly remoteInputs?: readonly RemoteFile[]
  /** What the owner signed, where it begins with something from sandboxes of his other jobs: who has that asks to see it. */
  readonly statement?: NonNullable<Plain>
  /** Patterns of files in the sandbox that can be fetched afterwards. */
  readonly outputs: readonly string[]
  /** The directory of a volume in which they appear once it has exited with 0. Absent: nowhere. */
  readonly publishTo?: string
  /** Volumes that its owner has lent to whoever runs it. */
  readonly loans?: readonly KeyedVolumeGrant[]
  /** Where in the sandbox it starts; the sandbox itself where absent. */
  readonly workdir?: string
  /** The home of the job: the node that it was submitted at. */
  readonly controller: PeerId
  /** Who else may control the home's jobs. */
  readonly holders?: readonly PeerId[]
  /** The user's key id. */
  readonly owner: string
  /** The node of each unit, by index. */
  readonly peers: readonly PeerId[]
  /** Where the job has changed its size: indexes at which it has no unit any more. */
  readonly absent?: readonly number[]
  /** It runs nothing: its room is kept for jobs of its owner during this time (`hosting/reserved-units.ts`). */
  readonly reserved?: Span
  /** The reservation in whose room it runs, and with which it ends. */
  readonly reservation?: JobId
  /** It runs only while its controller renews its lease, which lasts so long (`hosting/leases.ts`). Absent: until it ends. */
  readonly leaseMs?: number
  /** How it is saved, where it can be. */
  readonly checkpoint?: CheckpointPlan
  /** It begins with this sandbox, in which its inputs are already. Absent: with an empty one. */
  readonly saved?: SavedState
  /** How often its controller is told what it uses. Absent: at its end alone. */
  readonly sampleMs?: number
  /** What its job is to be told of, while it runs. */
  readonly alerts?: Alerts
}

/** A file that a unit finds in its sandbox before it starts: `name` is a relative path, `sha256` 64 hexadecimal digits. */
export interface InputFile {
  readonly name: string
  readonly bytes: number
  readonly sha256: string
}

/** Which units a job has, and where, as of an event of its log. */
export interface PeerList extends Pick<UnitOrder, 'peers' | 'absent'> {
  readonly asOf: number
}

const path = shape.text(PATH_CHARS_MAX)

const shellText = shape.text(RUN_CHARS_MAX)

const words = shape.list(shape.text(RUN_CHARS_MAX), ARGUMENTS_COUNT_MAX)

export const sha256: Shape<string> = (value, at) => {
  if (typeof value !== 'string' || !/^[0-9a-f]{64}$/.test(value)) throw shape.malformed(at, '64 hexadecimal digits')
  return value
}

export const inputFiles = shape.list(shape.record({ name: path, bytes: shape.integer(), sha256 }), STAGE_COUNT_MAX)

const remoteInputs = shape.list(
  shape.record({ name: path, url: shape.text(URL_CHARS_MAX), sha256: shape.optional(sha256) }),
  STAGE_COUNT_MAX,
)

/** An order as a node's disk keeps it. */
export const unitOrder: Shape<UnitOrder> = shape.record({
  unitId,
  jobId: placedJobId,
  name: shape.text(NAME_CHARS_MAX),
  index: unitIndex,
  count: shape.integer(1, NODES_MAX),
  array: shape.optional(
    shape.record({ index: shape.integer(0, ELEMENT_INDEX_MAX), count: shape.integer(1, ELEMENTS_COUNT_MAX) }),
  ),
  attempt: attemptNumber,
  run: (value: unknown, at: string) => (typeof value === 'string' ? shellText(value, at) : words(value, at)),
  attached: shape.optional(attachedProcess),
  env: shape.table(shape.text(ENV_CHARS_MAX), { countMax: ENV_COUNT_MAX, keyCharsMax: ENV_CHARS_MAX }),
  cores: shape.integer(1, CORES_MAX),
  memoryBytes: shape.optional(shape.integer()),
  priority: shape.optional(shape.integer(-PRIORITY_MAX, PRIORITY_MAX)),
  limits: shape.record({
    timeMs: shape.optional(shape.integer()),
    memoryBytes: shape.optional(shape.integer()),
    processesCount: shape.optional(shape.integer()),
    diskBytes: shape.optional(shape.integer()),
  }),
  isolate: shape.optional(shape.record({ network: shape.boolean })),
  container: shape.optional(path),
  inputs: inputFiles,
  remoteInputs: shape.optional(remoteInputs),
  statement: shape.optional(statement),
  outputs: shape.list(path, STAGE_COUNT_MAX),
  publishTo: shape.optional(publishedTo),
  loans: shape.optional(shape.list(keyedVolumeGrantShape, VOLUMES_COUNT_MAX)),
  workdir: shape.optional(path),
  controller: shape.peerId,
  holders: shape.optional(shape.list(shape.peerId, REPLICAS_COUNT_MAX)),
  owner: shape.peerId,
  peers: shape.list(shape.peerId, NODES_MAX),
  absent: shape.optional(shape.list(unitIndex, NODES_MAX)),
  reserved: shape.optional(spanShape),
  reservation: shape.optional(jobId),
  leaseMs: shape.optional(leaseMs),
  checkpoint: shape.optional(checkpointPlan),
  saved: shape.optional(savedState),
  sampleMs: shape.optional(shape.integer(1)),
  alerts: shape.optional(alertsShape),
})
