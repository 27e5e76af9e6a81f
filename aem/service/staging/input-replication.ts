import { buffer } from 'node:stream/consumers'
import { staggered } from '../../../lib/common/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { FetchInput } from '../../execution/index.ts'
import { submittedIdOf, type InputFile, type JobId, type JobView } from '../../protocol/index.ts'
import { formOf, type SubmittedForm } from '../http/index.ts'
import { isOutage, type AbsentHolders, type ControllerClient } from '../peers/index.ts'
import { LOCAL_COPY, toMajority, type InputFiles } from '../../data/store/index.ts'

/** The timeout for copying input files to or from a replica. */
const COPY_MS_MAX = 60_000
/** How long a node gets to answer before the next is asked as well. */
const HEAD_START_MS = 2_000
/** The memory for copies that continue after a majority has the files. Further ones are cancelled. */
const BACKGROUND_BYTES_MAX = 64 * 1024 ** 2

interface InputReplicationDependencies {
  readonly self: PeerId
  readonly inputs: InputFiles
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly holders: AbsentHolders
  readonly controllerOf: (origin: PeerId) => PeerId
  readonly replicasOf: (origin: PeerId) => readonly PeerId[]
}

interface OpenInput {
  readonly node: PeerId
  readonly bytes: ReadableStream<Uint8Array>
}

/** Copies input files and secrets to a majority of a job log's replicas, and reads them from any that has them. */
export class InputReplication {
  readonly #dependencies: InputReplicationDependencies
  #backgroundBytes = 0

  constructor(dependencies: InputReplicationDependencies) {
    this.#dependencies = dependencies
  }

  /** Resolves once a majority of this node and `replicas` has the files. Throws `GROUP_UNREACHABLE` otherwise. */
  async copy(form: SubmittedForm, replicas: readonly PeerId[]): Promise<void> {
    const { self, controllers } = this.#dependencies
    const cancel = new AbortController()
    const timer = setTimeout(() => cancel.abort(), COPY_MS_MAX).unref()
    const copies = replicas
      .filter((node) => node !== self)
      .map((node) => controllers.ask(node, '/copies', { method: 'POST', body: formOf(form), signal: cancel.signal }))
    const settled = Promise.allSettled(copies).then(() => clearTimeout(timer))
    await toMajority([LOCAL_COPY, ...copies]).catch((cause: unknown) => Promise.reject(noMajority(cause)))
    const bytes = [...form.files.values()].reduce((sum, { length }) => sum + length, 0)
    this.#backgroundBytes += bytes
    void settled.then(() => (this.#backgroundBytes -= bytes))
    if (this.#backgroundBytes > BACKGROUND_BYTES_MAX) cancel.abort()
  }

  /** Copies the files of an accepted job to further replicas, as `copy` does. If this node lacks them, it gets them too. */
  async copyAgain(job: JobView, statement: SubmittedForm['statement'], replicas: readonly PeerId[]): Promise<void> {
    const { inputs } = this.#dependencies
    const files = new Map<string, Uint8Array>()
    const missing: InputFile[] = []
    for (const input of job.inputs) {
      // Another replica's answer replaces the error.
      const stored = await inputs.read(job.id, input).catch(() => undefined)
      if (!stored) missing.push(input)
      files.set(input.sha256, await buffer(stored ?? (await this.read(job, input))))
    }
    await inputs.write(job.id, missing, new Map(missing.map(({ name, sha256 }) => [name, files.get(sha256)!])))
    await this.copy({ statement, files }, replicas)
  }

  /** Reads a file on a replica of the job's log, which may have missed its own copy. */
  read({ id, controller }: Pick<JobView, 'id' | 'controller'>, input: InputFile): Promise<ReadableStream<Uint8Array>> {
    const { self, replicasOf } = this.#dependencies
    return this.#readFrom([self, ...replicasOf(controller)], id, input, AbortSignal.timeout(COPY_MS_MAX)).then(
      ({ bytes }) => bytes,
      ({ errors }: AggregateError) => Promise.reject(errors.at(-1)),
    )
  }

  /** Reads a unit's file from the job's controller, its origin or another replica. */
  readonly fetch: FetchInput = async (order, name, signal) => {
    const { self, holders, controllerOf } = this.#dependencies
    const input = [...order.inputs, order.secrets, order.items?.input].find((file) => file?.name === name)!
    const { jobId, controller: origin, holders: replicas = [] } = order
    const what = input === order.secrets ? "the job's secrets" : "the job's input files"
    const nodes = [...new Set([controllerOf(origin), origin, ...replicas])]
    const { node, bytes } = await this.#readFrom(nodes, jobId, input, signal).catch(({ errors }: AggregateError) => {
      const silent = nodes.filter((_, at) => isOutage(errors[at]))
      throw holders.among(what, silent) ?? errors.at(-1)
    })
    return node === self ? bytes : ReadableStream.from(holders.watch(what, node, bytes))
  }

  /** Throws an `AggregateError` if no node gives the file. */
  #readFrom(nodes: readonly PeerId[], jobId: JobId, input: InputFile, signal: AbortSignal): Promise<OpenInput> {
    const { self, inputs, controllers } = this.#dependencies
    const path = `/jobs/${jobId}/inputs/${encodeURIComponent(input.name)}`
    const attempts = [...new Set(nodes)].map((node) => async (): Promise<OpenInput> => {
      if (node === self) return { node, bytes: await inputs.read(submittedIdOf(jobId), input) }
      return { node, bytes: (await controllers.ask(node, path, { signal })).body ?? new Blob([]).stream() }
    })
    return staggered(attempts, HEAD_START_MS, (unused) => void unused.bytes.cancel().catch(() => {}))
  }
}

function noMajority(cause: unknown): RoostError {
  const message = `the input files did not reach a majority of the job log replicas: ${asRoostError(cause).message}`
  const hint = 'a majority of the job log replicas must be up; check `roost nodes` and try again'
  return new RoostError('GROUP_UNREACHABLE', message, { cause, certain: true, hint })
}
