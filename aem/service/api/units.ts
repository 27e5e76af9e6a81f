import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { Patterns } from '../../execution/index.ts'
import {
  elementReader,
  parseElementId,
  parseUnitId,
  submittedIdOf,
  unitIdOf,
  type JobEvent,
  type UnitId,
} from '../../protocol/index.ts'
import {
  bodyOf,
  boundedJson,
  FILES_BYTES_MAX,
  filesSchema,
  forwardedInit,
  type AttemptQuery,
  type Job,
  type OutputFiles,
  type OutputQuery,
} from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import type { ExecInput } from './exec-sessions.ts'
import type { JobApi } from './jobs.ts'
import type { LocalUnitApi } from './local-units.ts'
import type { StaleJobs } from './stale-jobs.ts'

/** Identifies a unit within a job. `attempt` defaults to the latest attempt. */
export interface UnitAt {
  readonly index: number
  readonly attempt?: number | undefined
}

/** Reads output from a unit's node or its backup. It calls `local` for this node's units and for peers. */
interface OutputBackups {
  output(
    unit: { readonly node: PeerId; readonly unitId: UnitId },
    query: OutputQuery,
    call: ApiRequest & { readonly jobId: string },
    local: () => Promise<ReadableStream<Uint8Array>>,
  ): Promise<ReadableStream<Uint8Array>>
}

type Dependencies = Pick<ApiDependencies, 'self' | 'controllers' | 'remoteJobs'> & {
  readonly backups: OutputBackups
  readonly stale: StaleJobs
}

/** Routes a request for a unit's output, files or exec sessions to the node that ran the unit. */
export class UnitApi {
  readonly #dependencies: Dependencies
  readonly #jobs: Pick<JobApi, 'show'>
  readonly #local: LocalUnitApi

  constructor(dependencies: Dependencies, jobs: Pick<JobApi, 'show'>, local: LocalUnitApi) {
    this.#dependencies = dependencies
    this.#jobs = jobs
    this.#local = local
  }

  async output(
    prefix: string,
    index: number,
    query: OutputQuery,
    call: ApiRequest,
  ): Promise<ReadableStream<Uint8Array>> {
    const { node, attempt } = query
    const named = unitIdOf(prefix, attempt ?? 0, index)
    const unit =
      node !== undefined && parseUnitId(named)
        ? { node, unitId: named }
        : await this.#locate(await this.#jobs.show(prefix, call), { index, attempt }, call)
    const here: LocalHandler = (unitId) => this.#local.unitOutput(unitId, query, call)
    return this.#dependencies.backups.output(unit, query, { ...call, jobId: submittedIdOf(unit.unitId) }, () =>
      this.#atNode(unit.node, unit.unitId, call, { path: '/output' }, here),
    )
  }

  async files(prefix: string, index: number, { attempt }: AttemptQuery, call: ApiRequest): Promise<OutputFiles> {
    const job = await this.#jobs.show(prefix, call)
    if (job.sealed !== undefined) throw new RoostError('JOB_SEALED', job.sealed)
    const stream = await this.#atUnitOf(job, { index, attempt }, call, { path: '/files' }, async (unitId) =>
      bodyOf(Response.json(await this.#local.unitFiles(unitId, call))),
    )
    const { files, ...listing } = filesSchema.parse(await boundedJson(new Response(stream), FILES_BYTES_MAX))
    // The client writes these files to the owner's disk, so do not let the worker return names outside `stage.out`.
    const patterns = Patterns.of(job.description?.stage.out ?? [])
    return { files: files.filter(({ name }) => patterns.matches(name)), ...listing }
  }

  async file(prefix: string, at: UnitAt, name: string, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const path = `/files/${encodeURIComponent(name)}`
    return this.#atUnit(prefix, at, call, { path }, (unitId) => this.#local.unitFile(unitId, name, call))
  }

  /** Opens an exec session on the node that runs the unit. `writeExec` sends input along the same route. */
  async exec(
    prefix: string,
    index: number,
    statement: Uint8Array,
    call: ApiRequest,
  ): Promise<ReadableStream<Uint8Array>> {
    const body = statement as Uint8Array<ArrayBuffer>
    const init = { method: 'POST', headers: { 'content-type': 'application/cbor' }, body }
    const here = async (unitId: UnitId): Promise<ReadableStream<Uint8Array>> =>
      this.#local.unitExec(unitId, statement, call)
    return this.#atUnit(prefix, { index }, call, { path: '/sessions', init }, here)
  }

  async writeExec(prefix: string, index: number, session: string, input: ExecInput, call: ApiRequest): Promise<void> {
    const body = JSON.stringify(input)
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const here = async (): Promise<ReadableStream<Uint8Array>> => {
      await this.#local.unitWriteExec(session, input)
      return new Blob([]).stream()
    }
    const answer = await this.#atUnit(prefix, { index }, call, { path: `/sessions/${session}`, init }, here)
    await answer.cancel()
  }

  async #atUnit(
    prefix: string,
    at: UnitAt,
    call: ApiRequest,
    there: RemoteRequest,
    here: LocalHandler,
  ): Promise<ReadableStream<Uint8Array>> {
    return this.#atUnitOf(await this.#jobs.show(prefix, call), at, call, there, here)
  }

  async #atUnitOf(
    job: Job,
    at: UnitAt,
    call: ApiRequest,
    there: RemoteRequest,
    here: LocalHandler,
  ): Promise<ReadableStream<Uint8Array>> {
    const { node, unitId } = await this.#locate(job, at, call)
    return this.#atNode(node, unitId, call, there, here)
  }

  async #locate(job: Job, { index, attempt }: UnitAt, call: ApiRequest): Promise<{ node: PeerId; unitId: UnitId }> {
    const unit = job.units[index]
    if (unit === undefined)
      throw new RoostError('UNIT_NOT_FOUND', `job ${job.id} has no unit ${index}; it has ${job.units.length} units`)
    if (attempt !== undefined && attempt !== unit.attempt) {
      const node = await this.#nodeIn(job, { index, attempt }, call.signal)
      return { node, unitId: unitIdOf(job.id, attempt, index) }
    }
    if (unit.node === undefined || unit.unitId === undefined)
      throw new RoostError('CONFLICT', `unit ${index} has not started: ${unit.reason}`, {
        hint: 'see what it is waiting for with `roost show JOB`',
      })
    return { node: unit.node, unitId: unit.unitId }
  }

  async #atNode(
    node: PeerId,
    unitId: UnitId,
    call: ApiRequest,
    there: RemoteRequest,
    here: LocalHandler,
  ): Promise<ReadableStream<Uint8Array>> {
    const { self, controllers } = this.#dependencies
    if (node === self) return here(unitId)
    // Do not forward for a peer: the request would look as if the owner had made it through this node.
    if (call.caller.via === 'peer')
      throw new RoostError('DENIED', `unit ${unitId} is on another node, and requests from peers are not forwarded`)
    const { path, init } = there
    return bodyOf(await controllers.ask(node, `/units/${unitId}${path}`, { ...forwardedInit(call), ...init }))
  }

  /** Looks up in the job's log which node ran a unit in an earlier attempt. */
  async #nodeIn({ id, isStale }: Job, { index, attempt }: Required<UnitAt>, signal: AbortSignal): Promise<PeerId> {
    const element = parseElementId(id)?.element
    const read = element === undefined ? (event: JobEvent) => [event] : elementReader(element)
    const nodes: PeerId[] = []
    for (let from = 1; ;) {
      const { stale, remoteJobs } = this.#dependencies
      const events = await (isStale ? stale : remoteJobs).events(submittedIdOf(id), from, signal)
      for (const event of events.flatMap(read))
        if ((event.type === 'matched' || event.type === 'joining') && event.attempt === attempt)
          if (event.type === 'matched' || event.slot === undefined) nodes.push(...event.nodes)
          else nodes[event.slot] = event.nodes[0]!
      const node = nodes[index]
      if (node !== undefined) return node
      if (events.length === 0) throw new RoostError('UNIT_NOT_FOUND', `job ${id} has no attempt ${attempt}`)
      from = events.at(-1)!.number + 1
    }
  }
}

/** A request to the node that has a unit. `path` is relative to `/units/{unitId}`. */
interface RemoteRequest {
  readonly path: string
  readonly init?: RequestInit
}

/** Handles a request for a unit on this node. */
type LocalHandler = (unitId: UnitId) => Promise<ReadableStream<Uint8Array>>
