import { pipe } from 'it-pipe'
import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import {
  RECORD_FORMATS,
  recordFromJson,
  Totals,
  type FormatName,
  type GridNames,
  type RecordFormat,
} from '../../accounting/index.ts'
import { hideExitReason, isAuthenticRecord, expandRecord, type UsageRecord } from '../../protocol/index.ts'
import type { UsageLedger } from '../../store/index.ts'
import { failureAccess, boundedLines, type UsageQuery, type UsageSums, type UsageTotalsQuery } from '../http/index.ts'
import { unreachedNode, type ControllerClient, type Coverage } from '../peers/index.ts'
import type { ApiRequest } from './context.ts'

/** Time allowed for a node to start its response. `ANSWER_TIMEOUT_MS` limits the whole response. */
const ASK_TIMEOUT_MS = 5_000
const ANSWER_TIMEOUT_MS = 60_000
/** Maximum number of records in one node's response. Larger exports must be split into shorter periods. */
const RECORDS_COUNT_MAX = 200_000
/** Number of records to process before yielding to the event loop. Verifying a signature takes about 100 µs. */
const AT_ONCE_COUNT = 50

export interface UsageDependencies {
  readonly ledger: UsageLedger
  readonly controllers: Pick<ControllerClient, 'everyNode' | 'askEach' | 'nodeCoverage'>
  readonly crypto: Pick<Crypto, 'verify'>
  readonly host: Pick<Host, 'trust' | 'grid'>
}

/** How to yield a packed record: as it is, or as one record for each element. */
type Form = 'packed' | 'expanded'

type Unreached = UsageSums['unreached']
type NodeResponse = { readonly node: PeerId; readonly response: Response }

/**
 * Collects usage records from the ledgers of all reachable nodes. Most records are stored on several nodes and are
 * deduplicated by unit id. Failovers and outages therefore do not affect the result, as long as one copy of each record
 * is reachable.
 */
export class UsageAccounts {
  readonly #dependencies: UsageDependencies

  constructor(dependencies: UsageDependencies) {
    this.#dependencies = dependencies
  }

  async sums({ by, ...query }: UsageTotalsQuery, call: ApiRequest): Promise<UsageSums> {
    const { records, unreached } = await this.#ask(query, call, 'expanded')
    const totals = new Totals(by)
    for await (const record of records) totals.add(record)
    return { totals: totals.list(), ...this.#coverageOf(unreached) }
  }

  /** Leaves out the machines that are no longer in the grid, whose answer nobody awaits. */
  #coverageOf(failed: Unreached): Coverage {
    const { controllers, host } = this.#dependencies
    const coverage = controllers.nodeCoverage(failed)
    const unreached = coverage.unreached.filter(({ node }) => !host.trust.isNodeRemoved?.(node))
    return unreached.some(({ code }) => code !== undefined) ? { ...coverage, unreached } : { unreached }
  }

  /** Streams individual records in the given format. For a request from a peer, returns only local records. */
  async records(
    { packed, ...query }: UsageQuery & { readonly packed?: string | undefined },
    format: FormatName,
    call: ApiRequest,
  ): Promise<{ type: string; body: ReadableStream<Uint8Array> } & Coverage> {
    const form = format === 'json' && packed === 'true' ? 'packed' : 'expanded'
    const { records, unreached } = await this.#ask(query, call, form, { probesFirst: true })
    const written = pipe(
      // A peer needs the signed form.
      call.caller.via === 'peer'
        ? records
        : withoutFailures(records, failureAccess(this.#dependencies.host.trust, call)),
      (source) => requireComplete(source, unreached),
      (source) => writtenAs(source, RECORD_FORMATS[format], namesIn(this.#dependencies.host)),
    )
    const coverage = call.caller.via === 'peer' ? { unreached: [] } : this.#coverageOf(unreached)
    return { type: RECORD_FORMATS[format].type, ...coverage, body: ReadableStream.from(written) }
  }

  /**
   * Opens the responses in batches, because each stays open until it has been read. With `probesFirst`, `unreached`
   * covers the later batches from the start.
   */
  async #ask(
    query: UsageQuery,
    { caller, signal }: ApiRequest,
    form: Form,
    { probesFirst = false } = {},
  ): Promise<{ records: AsyncGenerator<UsageRecord, void, void>; unreached: Unreached }> {
    const { controllers, host } = this.#dependencies
    const parameters = new URLSearchParams({ format: 'json', packed: 'true' })
    for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, String(value))
    const path = `/usage/records?${parameters}`
    const unreached: Unreached = []
    let waiting = caller.via === 'peer' ? [] : [...(await controllers.everyNode())]
    if (probesFirst) {
      const discard = async (response: Response, node: PeerId): Promise<PeerId> => {
        await response.body?.cancel()
        return node
      }
      const probed = await controllers.askEach(waiting.splice(host.grid.fanOut), path, discard, {
        signal,
        timeoutMs: ASK_TIMEOUT_MS,
      })
      waiting = [...waiting, ...probed.values]
      unreached.push(...probed.unreached)
    }
    const openBatch = async (): Promise<NodeResponse[]> => {
      const limits = {
        signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_TIMEOUT_MS)]),
        timeoutMs: ASK_TIMEOUT_MS,
      }
      const batch = await controllers.askEach(
        waiting.splice(0, host.grid.fanOut),
        path,
        async (response, node) => ({ node, response }),
        limits,
      )
      unreached.push(...batch.unreached)
      return batch.values
    }
    async function* responses(first: readonly NodeResponse[]): AsyncGenerator<NodeResponse> {
      yield* first
      while (waiting.length > 0) yield* await openBatch()
    }
    return { records: this.#once(query, responses(await openBatch()), unreached, form), unreached }
  }

  /** Yields local and then remote records, without duplicates. Adds a node to `unreached` if its response fails. */
  async *#once(
    query: UsageQuery,
    responses: AsyncIterable<NodeResponse>,
    unreached: Unreached,
    form: Form,
  ): AsyncGenerator<UsageRecord, void, void> {
    const { ledger, crypto } = this.#dependencies
    const seen = new Set<string>()
    const take = (record: UsageRecord, isLocal: boolean): UsageRecord[] => {
      const fresh = expandRecord(record).filter((one) => !seen.has(one.unitId) && isSelected(one, query))
      // Accept a relayed record only with the signature of the node that ran the unit.
      if (fresh.length === 0 || !(isLocal || isAuthenticRecord(record, crypto))) return []
      for (const { unitId } of fresh) seen.add(unitId)
      return form === 'packed' || record.elements === undefined ? [record] : fresh
    }
    for await (const record of ledger.readSigned(query)) {
      yield* take(record, true)
      if (record.elements !== undefined) await new Promise((resolve) => setImmediate(resolve))
    }
    for await (const { node, response } of responses)
      try {
        for await (const record of recordsIn(response)) yield* take(record, false)
      } catch (thrown) {
        unreached.push(unreachedNode(node, thrown))
      }
  }
}

/** Hides the reasons that the records of releases before 0.5 can hold. */
async function* withoutFailures(
  records: AsyncIterable<UsageRecord>,
  seesFailures: (owner: string) => boolean,
): AsyncGenerator<UsageRecord, void, void> {
  for await (const record of records)
    yield seesFailures(record.owner) ? record : { ...record, exit: hideExitReason(record.exit) }
}

/**
 * Fails the stream at its end if more nodes have become unreachable. The client received the list of unreached nodes
 * before the first record, and would otherwise assume that nothing else is missing.
 */
async function* requireComplete(
  records: AsyncIterable<UsageRecord>,
  unreached: Unreached,
): AsyncGenerator<UsageRecord, void, void> {
  const reportedCount = unreached.length
  yield* records
  const [gone] = unreached.slice(reportedCount)
  if (gone)
    throw new RoostError(
      'CONNECTION_LOST',
      `the transfer of usage records from ${gone.node} was interrupted: ${gone.reason}`,
    )
}

/** Parses the usage records in a peer's response without verifying their signatures. */
export async function* recordsIn(response: Response): AsyncGenerator<UsageRecord, void, void> {
  let count = 0
  for await (const line of boundedLines(response)) {
    if (++count > RECORDS_COUNT_MAX) throw new RoostError('MESSAGE_TOO_LARGE', `more than ${RECORDS_COUNT_MAX} records`)
    if (count % AT_ONCE_COUNT === 0) await new Promise((resolve) => setImmediate(resolve))
    yield recordFromJson(line)
  }
}

function isSelected({ owner, node, home: origin, unitId, endedAtMs }: UsageRecord, query: UsageQuery): boolean {
  const { user, node: wantedNode, home: wantedOrigin, job, fromMs, untilMs } = query
  return (
    (user === undefined || owner === user) &&
    (wantedNode === undefined || node === wantedNode) &&
    (wantedOrigin === undefined || origin === wantedOrigin) &&
    (job === undefined || unitId.startsWith(job)) &&
    endedAtMs >= fromMs &&
    endedAtMs < untilMs
  )
}

/** Prefers a node's current name. The roster also knows the nodes that are down. */
function namesIn({ trust: { vo, members }, grid }: UsageDependencies['host']): GridNames {
  const names = new Map([...(members?.nodes?.() ?? []), ...grid.known()].map(({ id, name }) => [id, name]))
  return { vo, memberName: (id) => members?.get(id)?.name, nodeName: (id) => names.get(id) }
}

async function* writtenAs(
  records: AsyncIterable<UsageRecord>,
  { head, tail, write }: RecordFormat,
  grid: GridNames,
): AsyncGenerator<Uint8Array, void, void> {
  const encoder = new TextEncoder()
  if (head !== '') yield encoder.encode(head)
  for await (const record of records) yield encoder.encode(write(record, grid))
  if (tail !== '') yield encoder.encode(tail)
}
