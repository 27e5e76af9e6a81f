import { staggered } from '../../../lib/common/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import type { FetchInput } from '../../execution/index.ts'
import { submittedIdOf, withoutSecrets, type InputFile, type JobId } from '../../protocol/index.ts'
import { bodyOf, forwardedInit, type Job, type ReadAccess, type Reading } from '../http/index.ts'
import type { KeptJobs } from '../keepers/index.ts'
import { isOutage, type AbsentHolders, type ControllerClient } from '../peers/index.ts'

/** How long a node gets to answer before the next is asked as well. */
const HEAD_START_MS = 2_000

interface Dependencies {
  readonly self: PeerId
  readonly inputs: InputFiles
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly holders: AbsentHolders
  readonly keptJobs: KeptJobs
  readonly readers: Pick<ReadAccess, 'require'>
  readonly replicasOf: (origin: PeerId) => readonly PeerId[]
}

type Bytes = ReadableStream<Uint8Array>

/** Reads a job's input files and secrets from any of its keepers, and serves those that this node keeps. */
export class InputReader {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Reads a unit's file. */
  readonly fetch: FetchInput = (order, name, signal) => {
    const { self, inputs, controllers, holders, keptJobs } = this.#dependencies
    const input = [...order.inputs, order.secrets, order.items?.input].find((file) => file?.name === name)!
    const what = input === order.secrets ? "the job's secrets" : "the job's input files"
    const readAt = async (node: PeerId): Promise<Bytes> => {
      if (node === self) return inputs.read(submittedIdOf(order.jobId), input)
      return bodyOf(await controllers.ask(node, `/jobs/${order.jobId}/inputs/${input.sha256}`, { signal }))
    }
    return keptJobs.fromKeepers(order, signal, async (nodes) => {
      const { node, bytes } = await readFirst(nodes, readAt).catch(({ errors }: AggregateError) => {
        const silent = nodes.filter((_, at) => isOutage(errors[at]))
        throw holders.among(what, silent) ?? errors.at(-1)
      })
      return node === self ? bytes : ReadableStream.from(holders.watch(what, node, bytes))
    })
  }

  /** Reads a file for its job's owner. It does not pass through the controller, which may not be allowed to see it. */
  async readForOwner(
    { id, controller: origin, keepers }: Pick<Job, 'id' | 'controller' | 'keepers'>,
    name: string,
    call: Reading & { readonly signal: AbortSignal },
  ): Promise<Bytes> {
    const { self, controllers, keptJobs, replicasOf } = this.#dependencies
    const path = `/jobs/${id}/inputs/${encodeURIComponent(name)}?kept=true`
    const readAt = async (node: PeerId): Promise<Bytes> =>
      node === self ? this.serveOwner(id, name, call) : bodyOf(await controllers.ask(node, path, forwardedInit(call)))
    const nodes = keptJobs.inReadingOrder(keepers ?? [origin, ...replicasOf(origin)])
    const { bytes } = await readFirst(nodes, readAt).catch(({ errors }: AggregateError) => {
      // A keeper without the job's log forgets the job when it ends.
      throw errors.find(({ code }) => code !== 'JOB_NOT_FOUND') ?? notStored(name)
    })
    return bytes
  }

  /** Streams a file that is stored here to the job's owner. Secrets cannot be read back. */
  async serveOwner(jobId: JobId, name: string, call: Reading): Promise<Bytes> {
    const { inputs, keptJobs, readers } = this.#dependencies
    const job = await keptJobs.describe(jobId)
    readers.require(job, call)
    return inputs.read(job.id, named(withoutSecrets(job.inputs), name))
  }

  /** Streams a file that is stored here to a node that runs the job. */
  async serveWorker(jobId: JobId, name: string, { caller }: Reading): Promise<Bytes> {
    const { inputs, keptJobs } = this.#dependencies
    const job = await keptJobs.requireWorker(jobId, caller)
    return inputs.read(job.id, named(job.inputs, name))
  }
}

/** Finds a file by its name or its hash. */
function named(files: readonly InputFile[], name: string): InputFile {
  const input = files.find((file) => file.name === name) ?? files.find(({ sha256 }) => sha256 === name)
  if (input) return input
  throw new RoostError('RECORD_NOT_FOUND', `the job has no input file ${JSON.stringify(name)}`)
}

function notStored(name: string): RoostError {
  return new RoostError('RECORD_NOT_FOUND', `the input file ${JSON.stringify(name)} is no longer stored`)
}

/** Throws an `AggregateError` if no node gives the file. */
function readFirst(
  nodes: readonly PeerId[],
  readAt: (node: PeerId) => Promise<Bytes>,
): Promise<{ readonly node: PeerId; readonly bytes: Bytes }> {
  const attempts = nodes.map((node) => async () => ({ node, bytes: await readAt(node) }))
  // Cancelling fails only for a stream that has broken off already.
  return staggered(attempts, HEAD_START_MS, (unused) => void unused.bytes.cancel().catch(() => {}))
}
