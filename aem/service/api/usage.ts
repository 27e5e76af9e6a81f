import { RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { RECORD_FORMATS, recordFromJson, Totals, type FormatName, type RecordFormat } from '../../accounting/index.ts'
import { CONTROLLERS_ASKED_MAX, isAuthenticRecord, type UsageRecord } from '../../protocol/index.ts'
import type { UsageLedger } from '../../store/index.ts'
import { boundedLines, type UsageQuery, type UsageSums, type UsageTotalsQuery } from '../http/index.ts'
import { unreachedNode, type ControllerClient, type Coverage } from '../peers/index.ts'
import type { ApiRequest } from './context.ts'

/** How long the other nodes have to begin with what they have, and to come to its end. */
const ASK_TIMEOUT_MS = 5_000
const ANSWER_TIMEOUT_MS = 60_000
/** Records of one node in one answer: who has more keeps a ledger of his own, and asks for shorter periods. */
const RECORDS_COUNT_MAX = 200_000
/** Records that are looked at before others have their turn: a signature takes some 100 µs. */
const AT_ONCE_COUNT = 50

export interface UsageDependencies {
  readonly ledger: UsageLedger
  readonly controllers: Pick<ControllerClient, 'of' | 'ask' | 'nodeCoverage'>
  readonly crypto: Pick<Crypto, 'verify'>
  /** Fingerprint of the grid's authority. */
  readonly vo: string
}

type Unreached = UsageSums['unreached']

/**
 * What has been used in the grid, from the ledgers of all nodes that can be reached. Most records lie in several of them, and count once: each is known by its unit.
 * So it does not matter who controlled which job when, nor who is away, as long as one that has a record is there.
 */
export class UsageAccounts {
  readonly #dependencies: UsageDependencies

  constructor(dependencies: UsageDependencies) {
    this.#dependencies = dependencies
  }

  async sums({ by, ...query }: UsageTotalsQuery, call: ApiRequest): Promise<UsageSums> {
    const { records, unreached } = await this.#ask(query, call)
    const totals = new Totals(by)
    for await (const record of records) totals.add(record)
    return { totals: totals.list(), ...this.#dependencies.controllers.nodeCoverage(unreached) }
  }

  /** The records themselves, as they are read. A node that is asked by another one gives what it has itself. */
  async records(
    query: UsageQuery,
    format: FormatName,
    call: ApiRequest,
  ): Promise<{ type: string; body: ReadableStream<Uint8Array> } & Coverage> {
    const { records, unreached } = await this.#ask(query, call)
    const written = writtenAs(requireComplete(records, unreached), RECORD_FORMATS[format], this.#dependencies.vo)
    const coverage =
      call.caller.via === 'peer' ? { unreached: [] } : this.#dependencies.controllers.nodeCoverage(unreached)
    return { type: RECORD_FORMATS[format].type, ...coverage, body: ReadableStream.from(written) }
  }

  async #ask(
    query: UsageQuery,
    { caller, signal }: ApiRequest,
  ): Promise<{ records: AsyncGenerator<UsageRecord, void, void>; unreached: Unreached }> {
    const nodes = caller.via === 'peer' ? [] : await this.#dependencies.controllers.of(undefined)
    const parameters = new URLSearchParams({ format: 'json' })
    for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, String(value))
    const asked = nodes.slice(0, CONTROLLERS_ASKED_MAX)
    const answers = await Promise.allSettled(
      asked.map((node) => this.#askNode(node, `/usage/records?${parameters}`, signal)),
    )
    const unreached: Unreached = nodes
      .slice(CONTROLLERS_ASKED_MAX)
      .map((node) => ({ node, reason: 'skipped: too many nodes' }))
    const responses = new Map<PeerId, Response>()
    for (const [index, answer] of answers.entries())
      if (answer.status === 'fulfilled') responses.set(asked[index]!, answer.value)
      else unreached.push(unreachedNode(asked[index]!, answer.reason))
    return { records: this.#once(query, responses, unreached), unreached }
  }

  async #askNode(node: PeerId, path: string, signal: AbortSignal): Promise<Response> {
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), ASK_TIMEOUT_MS)
    try {
      const signals = [signal, late.signal, AbortSignal.timeout(ANSWER_TIMEOUT_MS)]
      return await this.#dependencies.controllers.ask(node, path, { signal: AbortSignal.any(signals) })
    } finally {
      clearTimeout(timer)
    }
  }

  /** Each record once: those that are here, and what others have beside. Whose answer breaks off is `unreached`, too. */
  async *#once(
    query: UsageQuery,
    responses: ReadonlyMap<PeerId, Response>,
    unreached: Unreached,
  ): AsyncGenerator<UsageRecord, void, void> {
    const seen = new Set<string>()
    for await (const record of this.#dependencies.ledger.read(query)) {
      if (!isSelected(record, query)) continue
      seen.add(record.unitId)
      yield record
    }
    for (const [node, response] of responses)
      try {
        for await (const record of recordsIn(response)) {
          // Another node's word for what a third one has said counts only with the signature of that one.
          const isNew = !seen.has(record.unitId) && isSelected(record, query)
          if (!isNew || !isAuthenticRecord(record, this.#dependencies.crypto)) continue
          seen.add(record.unitId)
          yield record
        }
      } catch (thrown) {
        unreached.push(unreachedNode(node, thrown))
      }
  }
}

/** Who reads records one by one was told at the beginning whose are missing: where there are more by the end, the stream breaks off. */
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

/** The records of another node's answer, as it gives them; whether they are true is not looked at. */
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

async function* writtenAs(
  records: AsyncIterable<UsageRecord>,
  { head, tail, write }: RecordFormat,
  vo: string,
): AsyncGenerator<Uint8Array, void, void> {
  const encoder = new TextEncoder()
  if (head !== '') yield encoder.encode(head)
  for await (const record of records) yield encoder.encode(write(record, vo))
  if (tail !== '') yield encoder.encode(tail)
}
