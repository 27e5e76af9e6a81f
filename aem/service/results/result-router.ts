import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import { Selector } from '../../execution/index.ts'
import type { UnitId } from '../../protocol/index.ts'
import { listLine, type FileRequest, type ListLine, type ListRequest } from '../../data/results/index.ts'
import { bodyOf, boundedLines, forwardedInit, type OutputQuery } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { BackupFinder } from './backup-finder.ts'
import { INDEX_ENTRIES_MAX } from './backup-index.ts'
import type { HeldResults, ResultCall } from './held-results.ts'
import type { RemoteResults } from './remote-results.ts'

/** The errors after which a unit's backup is used. */
const GONE_CODES: ReadonlySet<string> = new Set([
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'PLUGIN_FAILED',
  'UNIT_NOT_FOUND',
])

interface Moved {
  readonly unitId: UnitId
  readonly replica: PeerId
}

export interface ResultRouterDependencies {
  readonly host: Pick<Host, 'self' | 'nodes'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly held: HeldResults
  readonly remote: RemoteResults
  readonly finder: BackupFinder
}

/**
 * Routes requests for results to the node that ran the units, or to their backups if it is gone. Requests from peers
 * are answered from this node alone.
 */
export class ResultRouter {
  readonly #dependencies: ResultRouterDependencies

  constructor(dependencies: ResultRouterDependencies) {
    this.#dependencies = dependencies
  }

  async *list(request: ListRequest, call: ResultCall): AsyncGenerator<ListLine, void, void> {
    const { host, held, finder } = this.#dependencies
    if (call.caller.via === 'peer') return yield* held.list(request, call)
    const { node } = request
    const [direct, moved] = [[] as UnitId[], [] as Moved[]]
    for (const unitId of request.unitIds) {
      const replica = await this.#replicaIfDead(node, unitId)
      if (replica === undefined) direct.push(unitId)
      else moved.push({ unitId, replica })
    }
    const begun = new Set<UnitId>()
    const absences = new Map<UnitId, unknown>()
    for await (const line of this.#listAt(node, { ...request, unitIds: direct }, call)) {
      const { unitId } = line
      const isGone = line.type === 'error' && !begun.has(unitId) && GONE_CODES.has(errorFromRecord(line.error).code)
      const replica = isGone ? await finder.replicaOf(node, unitId) : undefined
      begun.add(unitId)
      if (isGone && errorFromRecord(line.error).code === 'UNIT_NOT_FOUND') absences.set(unitId, line.error)
      if (replica !== undefined) moved.push({ unitId, replica })
      else if (isGone && (await finder.isBlank(node, unitId))) yield { type: 'end', unitId, replica: host.self }
      else yield isGone ? { ...line, error: withoutBackup(errorFromRecord(line.error)).toJSON() } : line
    }
    for await (const line of this.#listBackups(request, call, moved, []))
      yield line.type === 'end' && absences.has(line.unitId) ? { ...line, absence: absences.get(line.unitId) } : line
  }

  /** Lists units from their backups. One that fails before its first entry, as a damaged one does, gives way to another. */
  async *#listBackups(
    request: ListRequest,
    call: ResultCall,
    moved: readonly Moved[],
    failed: readonly PeerId[],
  ): AsyncGenerator<ListLine, void, void> {
    for (const [replica, units] of Map.groupBy(moved, (unit) => unit.replica)) {
      const [begun, again, except] = [new Set<UnitId>(), [] as Moved[], [...failed, replica]]
      for await (const line of this.#listAt(
        replica,
        { ...request, unitIds: units.map(({ unitId }) => unitId) },
        call,
      )) {
        const { unitId } = line
        const hasFailed = line.type === 'error' && !begun.has(unitId)
        const next = hasFailed ? await this.#dependencies.finder.replicaOf(request.node, unitId, except) : undefined
        begun.add(unitId)
        if (next === undefined) yield line
        else again.push({ unitId, replica: next })
      }
      yield* this.#listBackups(request, call, again, except)
    }
  }

  async read(request: FileRequest, call: ResultCall): Promise<AsyncIterable<Uint8Array>> {
    const { host, held, remote } = this.#dependencies
    if (request.replica === host.self || call.caller.via === 'peer') return held.read(request, call)
    return remote.read(request, call)
  }

  /** Returns the output from a unit's node, or else from its backup. `local` answers from this node alone. */
  async output(
    { node, unitId }: { readonly node: PeerId; readonly unitId: UnitId },
    query: OutputQuery,
    call: ResultCall,
    local: () => Promise<ReadableStream<Uint8Array>>,
  ): Promise<ReadableStream<Uint8Array>> {
    const { host, held, finder, controllers, remote } = this.#dependencies
    const { stream, from } = query
    if (call.caller.via === 'peer') return local()
    let replica = await this.#replicaIfDead(node, unitId)
    if (replica === undefined)
      try {
        return await (node === host.self ? local() : remote.output({ node, unitId, stream }, query, call))
      } catch (thrown) {
        const error = asRoostError(thrown)
        if (!GONE_CODES.has(error.code)) throw thrown
        replica = await finder.replicaOf(node, unitId)
        if (replica === undefined && (await finder.isBlank(node, unitId))) return ReadableStream.from([])
        if (replica === undefined) throw withoutBackup(error)
      }
    if (replica === host.self) return ReadableStream.from((await held.backup(node, unitId, call)).log(stream, from))
    const path = `/units/${unitId}/backup/output?node=${node}&stream=${stream}&from=${from}`
    return bodyOf(await controllers.ask(replica, path, forwardedInit(call)))
  }

  /** Lists the holders of a unit's backup that may be worth waiting for. Returns undefined if the log cannot tell. */
  silentHoldersOf(node: PeerId, unitId: UnitId): Promise<PeerId[] | undefined> {
    return this.#dependencies.finder.silentHoldersOf(node, unitId)
  }

  /** Looks for a backup first if a node is known to be down, because dialling it can take many seconds. */
  async #replicaIfDead(node: PeerId, unitId: UnitId): Promise<PeerId | undefined> {
    const { host, finder } = this.#dependencies
    const state = host.nodes.get(node)?.state
    return state === 'dead' || state === 'left' ? finder.replicaOf(node, unitId) : undefined
  }

  /** Yields one node's listing without what was not requested. Every unit gets exactly one last line. */
  async *#listAt(replica: PeerId, request: ListRequest, call: ResultCall): AsyncGenerator<ListLine, void, void> {
    const selector = new Selector(request)
    const counts = new Map(request.unitIds.map((unitId) => [unitId, 0]))
    if (counts.size === 0) return
    let error = new RoostError('CONNECTION_LOST', 'the connection closed before the file list was complete')
    try {
      for await (const line of this.#linesFrom(replica, request, call)) {
        const count = counts.get(line.unitId) ?? Infinity
        if (count > INDEX_ENTRIES_MAX) throw new RoostError('MESSAGE_MALFORMED', 'the node sent an invalid file list')
        if (line.type === 'entry') {
          counts.set(line.unitId, count + 1)
          const matched = selector.match(line.entry)
          if (matched) yield { ...line, matched }
        } else {
          counts.delete(line.unitId)
          yield line.type === 'end' ? { ...line, replica } : line
        }
      }
    } catch (thrown) {
      if (thrown instanceof RoostError) error = thrown
    }
    for (const unitId of counts.keys()) yield { type: 'error', unitId, error: error.toJSON() }
  }

  async *#linesFrom(replica: PeerId, request: ListRequest, call: ResultCall): AsyncGenerator<ListLine, void, void> {
    const { host, held, remote } = this.#dependencies
    if (replica === host.self || remote.canListLocally(request)) return yield* held.list(request, call)
    for await (const line of boundedLines(await remote.list(replica, request, call)))
      yield listLine(JSON.parse(line), 'list')
  }
}

function withoutBackup(error: RoostError): RoostError {
  return new RoostError(error.code, `${error.message}; no other node has a backup`, { ...error, cause: error })
}
