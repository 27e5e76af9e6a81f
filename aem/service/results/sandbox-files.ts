import type { HttpResponse } from '../../../lib/http/index.ts'
import { asRoostError, errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import { FileDecoder, singleFile, type ListLine, type ResultEntry } from '../../data/results/index.ts'
import { HoldersDown, type SandboxSource } from '../../execution/index.ts'
import { sandboxFileOf, type SandboxFile, type UnitId, type UnitOrder } from '../../protocol/index.ts'
import { encodeStatement } from '../http/index.ts'
import { isOutage, type AbsentHolders, type RemoteJobs } from '../peers/index.ts'
import type { ResultRouter } from './result-router.ts'

export interface SandboxFilesDependencies {
  readonly router: Pick<ResultRouter, 'list' | 'read' | 'silentHoldersOf'>
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly holders: AbsentHolders
}

/**
 * Reads the `job:` inputs of units like any other result: from the node that ran the earlier job, or from a backup. The
 * later job's submission, which names the file, is the proof of access.
 */
export class SandboxFiles {
  readonly #dependencies: SandboxFilesDependencies

  constructor(dependencies: SandboxFilesDependencies) {
    this.#dependencies = dependencies
  }

  readonly source: SandboxSource = (order, remote) => ({
    ...remote,
    label: remote.url,
    request: (_headers, signal) =>
      this.#open(order, sandboxFileOf(remote.url)!, signal).catch((thrown: unknown) => {
        if (HoldersDown.is(thrown)) throw thrown
        const { message } = asRoostError(thrown)
        // A download repeats its request after a plain error, until it is known which machine is down.
        if (isOutage(thrown)) throw new Error(message)
        throw new RoostError('UNIT_FAILED', `${remote.url} could not be fetched: ${message}`, { cause: thrown })
      }),
  })

  async #open({ statement }: UnitOrder, file: SandboxFile, signal: AbortSignal): Promise<HttpResponse> {
    const { router, holders } = this.#dependencies
    const { job: jobId, path: name } = file
    const what = `${JSON.stringify(name)} of job ${jobId}`
    const submission = Buffer.from(encodeStatement(statement!)).toString('base64')
    const call = { jobId, submission, signal, caller: { via: 'process' } } as const
    const { node, unitId } = await this.#find(file)
    const waitAfter = async (error: RoostError | undefined): Promise<HoldersDown | undefined> =>
      holders.ofResults(what, node, error, await router.silentHoldersOf(node, unitId))
    let found: ResultEntry | undefined
    let last: (ListLine & { readonly type: 'end' }) | undefined
    for await (const line of router.list({ node, unitIds: [unitId], paths: [name] }, call)) {
      if (line.type === 'error') throw (await waitAfter(errorFromRecord(line.error))) ?? errorFromRecord(line.error)
      if (line.type === 'end') last = line
      else if (line.entry.name === name) found = line.entry
    }
    const { replica, absence: record } = last!
    if (found?.type !== 'file' || found.isOmitted) {
      if (replica === node)
        throw new RoostError('RECORD_NOT_FOUND', `there is no file ${JSON.stringify(name)} in that sandbox`)
      // A backup has neither inputs nor caches, and may have had no room for the file.
      const absence = record === undefined ? undefined : errorFromRecord(record)
      const reason = `${absence?.message ?? 'its node has been removed'}, and the backup does not have the file`
      throw (await waitAfter(absence)) ?? new RoostError('RESULTS_UNAVAILABLE', reason)
    }
    const { bytes } = found
    async function* read(): AsyncGenerator<Uint8Array, void, void> {
      try {
        const frames = await router.read({ node, replica, files: [{ unitId, name, bytes }] }, call)
        yield* singleFile(new FileDecoder(frames), bytes)
      } catch (cause) {
        // The next request finds the file again, wherever it is by then.
        throw new Error(asRoostError(cause).message, { cause })
      }
    }
    return { statusCode: 200, headers: { 'content-length': String(bytes) }, body: read(), cancel() {} }
  }

  /** Returns the node and unit id of the source unit's latest attempt. */
  async #find({ job: id, unit: index }: SandboxFile): Promise<{ readonly node: PeerId; readonly unitId: UnitId }> {
    const { remoteJobs, holders } = this.#dependencies
    const { units } = await holders.readLog(id, remoteJobs.look(id))
    const { node, unitId } = units[index] ?? {}
    if (node === undefined || unitId === undefined)
      throw new RoostError('UNIT_NOT_FOUND', `unit ${index} of job ${id} does not exist or has not started`)
    return { node, unitId }
  }
}
