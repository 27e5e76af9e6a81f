import { toWebStream } from '../../../lib/common/streams/index.ts'
import type { GridFiles } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import {
  listOutputs,
  mayBeTruncated,
  openOutput,
  readOutput,
  redirectVariables,
  requireKept,
  SandboxResults,
  UnitLog,
} from '../../execution/index.ts'
import type { UnitId, UnitWait } from '../../protocol/index.ts'
import { isDiskFull } from '../full-disk.ts'
import { decodeStatement, type Attachable, type OutputFiles, type OutputQuery } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import type { ExecInput } from './exec-sessions.ts'

type Dependencies = Pick<ApiDependencies, 'launcher' | 'readers' | 'sessions'> & {
  readonly dataDir: string
  readonly files?: GridFiles | undefined
}

const FULL_DISK_ACTIVITY = 'held up by a full disk on its node; free some space there'

/** Serves the output, files and exec sessions of the units on this node. */
export class LocalUnitApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Opens an exec session in a unit that runs on this node. */
  unitExec(unitId: UnitId, statement: Uint8Array, { caller }: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    return this.#dependencies.sessions.open(unitId, decodeStatement(statement), caller)
  }

  async unitWriteExec(session: string, input: ExecInput): Promise<void> {
    await this.#dependencies.sessions.write(session, input)
  }

  /** Describes a local process for `roost job attach`. Requests from peers are denied. */
  attachable(pid: number, { caller }: ApiRequest): Attachable {
    if (caller.via === 'peer') throw new RoostError('DENIED', 'a process can only be attached from its own machine')
    return this.#dependencies.launcher.attachable(pid)
  }

  async unitWait(unitId: UnitId, call: ApiRequest): Promise<UnitWait | undefined> {
    this.#requireReader(unitId, { ...call, isPassedOn: true })
    const { launcher, dataDir } = this.#dependencies
    const wait = await launcher.waitOf(unitId)
    return wait ?? (isDiskFull(dataDir) ? { activity: FULL_DISK_ACTIVITY } : undefined)
  }

  async unitOutput(unitId: UnitId, query: OutputQuery, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const { launcher } = this.#dependencies
    const { signal } = call
    this.#requireReader(unitId, call)
    const rest = launcher.journals?.find(unitId)?.logs[query.stream].subarray(query.from)
    if (rest && rest.length <= (query.backlog ?? Infinity)) return ReadableStream.from(rest.length > 0 ? [rest] : [])
    const [directory, order] = [launcher.directoryOf(unitId), launcher.orderOf(unitId)]
    // An empty log is not believed if the results beside it are damaged, in which case listing them throws.
    if (order && directory.isEmpty(query.stream) && mayBeTruncated(directory))
      await new SandboxResults(order, directory).entries()
    const file = directory.stream(query.stream)
    if (order && query.backlog !== undefined)
      requireWithin(new UnitLog(order, directory, query.stream), query.from, query.backlog)
    await requireKept(file, query.from)
    const options = { from: query.from, signal, ...(query.follow && { untilEnded: launcher.whenEnded(unitId) }) }
    if (!order || !redirectVariables(order)) return readOutput(file, options)
    return readOutput(file, options, (_, within) =>
      new UnitLog(order, directory, query.stream, this.#dependencies.files).follow(within),
    )
  }

  async unitFiles(unitId: UnitId, call: ApiRequest): Promise<OutputFiles> {
    const { launcher } = this.#dependencies
    this.#requireReader(unitId, call)
    return listOutputs(launcher.directoryOf(unitId).work, launcher.orderOf(unitId)?.outputs ?? [])
  }

  async unitFile(unitId: UnitId, name: string, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const { launcher } = this.#dependencies
    this.#requireReader(unitId, call)
    const outputs = launcher.orderOf(unitId)?.outputs ?? []
    const handle = await openOutput(launcher.directoryOf(unitId).work, outputs, name)
    return toWebStream(handle.createReadStream())
  }

  /** Throws unless the caller owns the unit's job. Throws `UNIT_NOT_FOUND` if this node has no data for the unit. */
  #requireReader(unitId: UnitId, call: ApiRequest): void {
    const { launcher, readers } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (order !== undefined) readers.require({ id: order.jobId, owner: order.owner }, call)
    else launcher.directoryOf(unitId)
  }
}

/** Tells a reader that is too far behind where to continue, in the same way as after rotation. Closes the log. */
function requireWithin(log: UnitLog, offset: number, backlogBytes: number): void {
  try {
    const from = log.bytes - backlogBytes
    if (offset < from)
      throw new RoostError('OUTPUT_ROTATED', `output before byte ${from} exceeds the requested backlog`, {
        data: { from },
      })
  } finally {
    log.close()
  }
}
