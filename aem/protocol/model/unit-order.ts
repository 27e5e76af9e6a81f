import {
  keyedVolumeGrantShape,
  shape,
  accessListShape,
  type KeyedVolumeGrant,
  type PeerId,
  type Plain,
  type Shape,
  type AccessList,
} from '../../../overlay/index.ts'
import {
  attemptNumber,
  ELEMENT_INDEX_MAX,
  jobId,
  leaseMs,
  leaseTermsFields,
  NODES_MAX,
  placedJobId,
  publishedTo,
  statement,
  unitId,
  unitIndex,
  sha256,
  elementIdOf,
  submittedIdOf,
  unitIdOf,
  type LeaseTerms,
  type JobId,
  type UnitId,
} from '../base/index.ts'
import {
  alertsShape,
  ARGUMENTS_COUNT_MAX,
  attachedProcess,
  checkpointPlan,
  CORES_MAX,
  EARLIER_JOBS_MAX,
  ELEMENTS_COUNT_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  folderOrder,
  loginsShape,
  mountsShape,
  overlayShape,
  itemsOrder,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  RUN_CHARS_MAX,
  spanShape,
  STAGE_COUNT_MAX,
  supervisionShapes,
  URL_CHARS_MAX,
  VOLUMES_COUNT_MAX,
  gpuRequest,
  envFromShape,
  serviceShape,
  type JobMount,
  type Overlay,
  type ItemsOrder,
  type Alerts,
  type AttachedProcess,
  type CheckpointPlan,
  type FolderOrder,
  type Isolation,
  type Logins,
  type RemoteFile,
  type Span,
  type SupervisionOrder,
  type UnitLimits,
  type GpuRequest,
  type EnvFrom,
  type ServiceDescription,
} from '../jobspec/index.ts'
import { savedState, earlierFiles, type SavedState, type EarlierFiles } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'
import { keeperList } from './keepers.ts'
import { unitGpus, type UnitGpu } from './unit-gpu.ts'

/**
 * Everything needed to run one unit. The worker derives it from the signed submission, so a controller cannot alter
 * what runs.
 */
export interface UnitOrder extends SupervisionOrder, LeaseTerms {
  readonly unitId: UnitId
  readonly jobId: JobId
  readonly name: string
  /** The unit's index in the job, starting at 0. */
  readonly index: number
  readonly count: number
  /** For an array element: its index and the size of the array. */
  readonly array?: { readonly index: number; readonly count: number }
  /** The attempt number, starting at 1. */
  readonly attempt: number
  /** A command line, or a program with its arguments. */
  readonly run: string | readonly string[]
  /** Set if `run` has placeholders for an item. */
  readonly items?: ItemsOrder
  /** Set if the command's standard input comes from the job's owner. */
  readonly console?: 'pipe' | 'terminal'
  /** An existing process to adopt, instead of starting one. */
  readonly attached?: AttachedProcess
  readonly env: Readonly<Record<string, string>>
  readonly cores: number
  /** Set if `cores` is 1 because the job says so, and not by default. */
  readonly requestsOneCore?: boolean
  /** Set for a job that was signed before 0.5. Its command line is for sh, and may leave processes behind. */
  readonly hasFormerDefaults?: boolean
  readonly memoryBytes?: number
  readonly gpus?: GpuRequest
  /** Whether the unit has the whole node. The worker then sets `cores` to all that the node offers. */
  readonly exclusive?: boolean
  /** The GPUs that the worker has allocated. All others are hidden from the unit. If absent, none are hidden. */
  readonly devices?: readonly UnitGpu[]
  /** Whether the job selects GPU nodes without `gpus`. It then sees their devices, but none is allocated. */
  readonly seesGpus?: boolean
  /** The unit's queue priority. Default: 0. */
  readonly priority?: number
  readonly limits: UnitLimits
  /** The revision of an updated job with which the unit was confirmed. */
  readonly revision?: number
  /** If set, the unit sees only a read-only system and its sandbox, and has network access only with `network`. */
  readonly isolate?: Isolation
  /** The container image: the input file with this name, or else an image offered by the node. */
  readonly container?: string
  readonly envFrom?: EnvFrom
  /** Files to fetch from the controller into the sandbox. */
  readonly inputs: readonly InputFile[]
  /** The input that holds the job's secrets. It never enters the sandbox. */
  readonly secrets?: InputFile
  /** Whether the unit gets a Kerberos ticket. */
  readonly kerberos?: boolean
  /** The volumes among `loans` that the unit may use through its socket. */
  readonly volumes?: readonly string[]
  /** The folder that the sandbox starts with, or in which the unit runs. */
  readonly folder?: FolderOrder
  readonly mounts?: readonly JobMount[]
  /** Files to fetch from their URLs into the sandbox. */
  readonly remoteInputs?: readonly RemoteFile[]
  /**
   * The signed submission. It is present if the unit reads from another job's sandbox or checkpoint, as proof of
   * access.
   */
  readonly statement?: NonNullable<Plain>
  /** The job's `stage.results`. */
  readonly earlierJobs?: readonly string[]
  /** Patterns of files in the sandbox that can be fetched afterwards. */
  readonly outputs: readonly string[]
  /** The volume directory or URL that receives the outputs if the unit exits with 0. */
  readonly publishTo?: string
  /** Files to copy to their URLs if the unit exits with 0. */
  readonly uploads?: readonly RemoteFile[]
  readonly logins?: Logins
  /** The owner's access grant for each volume that the job uses. */
  readonly loans?: readonly KeyedVolumeGrant[]
  /** The working directory, relative to the sandbox. Default: the sandbox itself. */
  readonly workdir?: string
  readonly overlay?: Overlay
  /** The origin: the node at which the job was submitted. */
  readonly controller: PeerId
  /** The job log replicas, which may become the controller. */
  readonly holders?: readonly PeerId[]
  /** The nodes that have the job's folder, input files and secrets. */
  readonly keepers?: readonly PeerId[]
  /** Set if the origin accepted the job while its log had no quorum, and controls it whichever node leads that log. */
  readonly isInterim?: boolean
  /** The user's key id. */
  readonly owner: string
  /** Set if the job has `children`, or shares those of the job that submitted it. */
  readonly submitsJobs?: boolean
  /** With `submitsJobs`: a random text that keeps the fingerprints of its children from being guessed. */
  readonly salt?: string
  /** Set in the second case. */
  readonly isChild?: boolean
  /** For a child that is not trusted like its owner: the node of its parent. */
  readonly writtenBy?: string
  /** The node of each unit, by index. */
  readonly peers: readonly PeerId[]
  /** By index, the address at which the other units reach each one. Empty if it is unknown. */
  readonly hosts?: readonly string[]
  /** After a resize: the indexes that no longer have a unit. */
  readonly absent?: readonly number[]
  /** If set, the unit runs nothing and reserves its resources for this period (`worker/reserved-units.ts`). */
  readonly reserved?: Span
  /** The reservation whose resources the unit uses. The unit is stopped when the reservation ends. */
  readonly reservation?: JobId
  /** The owner of `reservation`, if that is another member. The worker sets it at confirmation. */
  readonly reservationOwner?: string
  /** For a reservation: who may use it besides its owner. */
  readonly allow?: AccessList
  readonly queue?: { readonly name: string }
  /** The length of the unit's lease (`worker/leases.ts`). Without one, the unit runs until it exits. */
  readonly leaseMs?: number
  /** Whether the unit's quota grant is a lease, even without `leaseMs` (`worker/unit-grants.ts`). */
  readonly hasQuotaLease?: boolean
  /** How to checkpoint the unit, if the job supports it. */
  readonly checkpoint?: CheckpointPlan
  /** The checkpoint to restore, which already contains the inputs. Without one, the sandbox starts empty. */
  readonly saved?: SavedState
  /** Whether the controller may ask for copies of the files that the unit has written. */
  readonly isResumable?: boolean
  /** Whether the job's owner has said, with `resume`, that the program continues from those files. */
  readonly savesProgress?: boolean
  /** The files of earlier attempts, which are applied on top of the inputs. */
  readonly earlierFiles?: EarlierFiles
  /** The interval between usage samples. Without it, usage is reported only at the end. */
  readonly sampleMs?: number
  /** Set if the unit is a copy of a service. The launcher fills in the port. */
  readonly service?: ServiceDescription
  /** The alerts to evaluate while the unit runs. */
  readonly alerts?: Alerts
}

/**
 * Returns whom a worker takes a unit for when it decides on isolation and user ids. That is the owner, except
 * that the untrusted children from each node count as a separate member, who owns no machine.
 */
export function principalOf({ owner, writtenBy }: Pick<UnitOrder, 'owner' | 'writtenBy'>): string {
  return writtenBy === undefined ? owner : `${owner}-${writtenBy}`
}

/**
 * Names the units that may share what a worker keeps between jobs: caches, environments, image layers and copies of
 * folders. `isolate` marks code that its owner does not trust, so it is kept from what their other jobs use.
 */
export function trustDomainOf(order: Pick<UnitOrder, 'owner' | 'writtenBy' | 'isolate'>): string {
  return order.isolate ? `${principalOf(order)}-untrusted` : principalOf(order)
}

/** Returns the order of another element's first attempt. The array must have no transfers, whose URLs can name a unit. */
export function elementOrderOf(order: UnitOrder, index: number): UnitOrder {
  const id = elementIdOf(submittedIdOf(order.jobId), index)
  return {
    ...order,
    unitId: unitIdOf(id, 1, 0),
    jobId: id,
    attempt: 1,
    array: { index, count: order.array?.count ?? 1 },
  }
}

/** A file that is staged before a unit starts. `name` is a relative path, and `sha256` is 64 hexadecimal digits. */
export interface InputFile {
  readonly name: string
  readonly bytes: number
  readonly sha256: string
}

/** A job's units and their nodes, as of event number `asOf`. */
export interface PeerList extends Pick<UnitOrder, 'peers' | 'absent'> {
  readonly asOf: number
}

export const unitHosts = shape.list(shape.text(253), NODES_MAX)

const path = shape.text(PATH_CHARS_MAX)

const shellText = shape.text(RUN_CHARS_MAX)

const words = shape.list(shape.text(RUN_CHARS_MAX), ARGUMENTS_COUNT_MAX)

const inputFile = shape.record({ name: path, bytes: shape.integer(), sha256 })

/** The staged files, and one more input for secrets. */
export const inputFiles = shape.list(inputFile, STAGE_COUNT_MAX + 1)

const remoteInputs = shape.list(
  shape.record({ name: path, url: shape.text(URL_CHARS_MAX), sha256: shape.optional(sha256) }),
  STAGE_COUNT_MAX,
)

/** The on-disk schema of an order. */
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
  items: shape.optional(itemsOrder),
  console: shape.optional(shape.oneOf('pipe', 'terminal')),
  attached: shape.optional(attachedProcess),
  env: shape.table(shape.text(ENV_CHARS_MAX), { countMax: ENV_COUNT_MAX, keyCharsMax: ENV_CHARS_MAX }),
  cores: shape.integer(1, CORES_MAX),
  memoryBytes: shape.optional(shape.integer()),
  gpus: shape.optional(gpuRequest),
  exclusive: shape.optional(shape.boolean),
  devices: shape.optional(unitGpus),
  requestsOneCore: shape.optional(shape.boolean),
  hasFormerDefaults: shape.optional(shape.boolean),
  seesGpus: shape.optional(shape.boolean),
  priority: shape.optional(shape.integer(-PRIORITY_MAX, PRIORITY_MAX)),
  limits: shape.record({
    timeMs: shape.optional(shape.integer()),
    memoryBytes: shape.optional(shape.integer()),
    processesCount: shape.optional(shape.integer()),
    diskBytes: shape.optional(shape.integer()),
  }),
  revision: shape.optional(shape.integer(1)),
  isolate: shape.optional(shape.record({ network: shape.boolean })),
  container: shape.optional(path),
  envFrom: shape.optional(envFromShape),
  inputs: inputFiles,
  secrets: shape.optional(inputFile),
  kerberos: shape.optional(shape.boolean),
  volumes: shape.optional(shape.list(shape.text(64), VOLUMES_COUNT_MAX)),
  folder: shape.optional(folderOrder),
  mounts: shape.optional(mountsShape),
  remoteInputs: shape.optional(remoteInputs),
  statement: shape.optional(statement),
  earlierJobs: shape.optional(shape.list(path, EARLIER_JOBS_MAX)),
  outputs: shape.list(path, STAGE_COUNT_MAX),
  publishTo: shape.optional(publishedTo),
  uploads: shape.optional(remoteInputs),
  logins: shape.optional(loginsShape),
  loans: shape.optional(shape.list(keyedVolumeGrantShape, VOLUMES_COUNT_MAX)),
  workdir: shape.optional(path),
  overlay: shape.optional(overlayShape),
  controller: shape.peerId,
  holders: shape.optional(shape.list(shape.peerId, REPLICAS_COUNT_MAX)),
  keepers: shape.optional(keeperList),
  isInterim: shape.optional(shape.boolean),
  owner: shape.peerId,
  submitsJobs: shape.optional(shape.boolean),
  salt: shape.optional(shape.text(64)),
  isChild: shape.optional(shape.boolean),
  writtenBy: shape.optional(shape.text(64)),
  peers: shape.list(shape.peerId, NODES_MAX),
  hosts: shape.optional(unitHosts),
  absent: shape.optional(shape.list(unitIndex, NODES_MAX)),
  reserved: shape.optional(spanShape),
  reservation: shape.optional(jobId),
  reservationOwner: shape.optional(shape.peerId),
  allow: shape.optional(accessListShape),
  queue: shape.optional(shape.record({ name: shape.text(200) })),
  leaseMs: shape.optional(leaseMs),
  ...leaseTermsFields,
  hasQuotaLease: shape.optional(shape.boolean),
  checkpoint: shape.optional(checkpointPlan),
  saved: shape.optional(savedState),
  isResumable: shape.optional(shape.boolean),
  savesProgress: shape.optional(shape.boolean),
  earlierFiles: shape.optional(earlierFiles),
  sampleMs: shape.optional(shape.integer(1)),
  service: shape.optional(serviceShape),
  alerts: shape.optional(alertsShape),
  ...supervisionShapes,
})

/** Returns whether a unit belongs to a job with tasks on several nodes. */
export function spansNodes({ tasks, count }: UnitOrder): boolean {
  return tasks !== undefined && count > 1
}

/** Adds the keys of encrypted volumes, which travel with a job's secrets, to an order's grants. */
export function withVolumeKeys(order: UnitOrder, keys: ReadonlyMap<string, Uint8Array>): UnitOrder {
  const loans = order.loans?.map((grant) => {
    const key = keys.get(grant.volume)
    return key ? { ...grant, key } : grant
  })
  return loans ? { ...order, loans } : order
}

export function hasVolumeKeys({ loans = [] }: UnitOrder): boolean {
  return loans.some(({ key }) => key !== undefined)
}

/** Returns an order without the grants of encrypted volumes, and without the signed submission, which repeats them. */
export function withoutVolumeKeys(order: UnitOrder): UnitOrder {
  if (!hasVolumeKeys(order)) return order
  const { statement: _statement, loans = [], ...rest } = order
  return { ...rest, loans: loans.filter(({ key }) => key === undefined) }
}
