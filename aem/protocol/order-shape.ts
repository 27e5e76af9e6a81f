import { lentVolumeShape, shape, type Shape } from '../../overlay/index.ts'
import { alertsShape } from './alerts/index.ts'
import {
  ARGUMENTS_COUNT_MAX,
  CORES_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  RUN_CHARS_MAX,
  STAGE_COUNT_MAX,
} from './description.ts'
import { attachedProcess } from './attached.ts'
import { checkpointPlan, savedState } from './checkpoints/index.ts'
import { HOLDERS_COUNT_MAX } from './mandate.ts'
import type { UnitOrder } from './launcher.ts'
import { ELEMENTS_COUNT_MAX } from './array/index.ts'
import { URL_CHARS_MAX } from './remote-files.ts'
import { spanShape } from './reserving/index.ts'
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
} from './shapes.ts'
import { VOLUMES_COUNT_MAX } from './volume-files.ts'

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
  loans: shape.optional(shape.list(lentVolumeShape, VOLUMES_COUNT_MAX)),
  workdir: shape.optional(path),
  controller: shape.peerId,
  holders: shape.optional(shape.list(shape.peerId, HOLDERS_COUNT_MAX)),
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
