import { randomInt } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { NodeInfo, TablePartition } from '../../../../overlay/contract/index.ts'
import { asRoostError, fanOut, isEphemeral, RoostError, type CallEnv, type PeerId } from '../../../../overlay/index.ts'
import type { UnreachedNode } from '../../shared/index.ts'
import type { PlannedScan } from '../plan/index.ts'
import { decodeRows, outputColumns, type Row, type Value } from '../scan/index.ts'
import type { Scan, ScanReply, ScanRequest } from '../wire.ts'

/** The limit on the encoded rows that one query gathers. The daemon holds them until it knows which nodes finished. */
const GATHERED_MIB_MAX = 64
/** How long a node may stay silent. */
const PAGE_TIMEOUT_MS = 10_000
/** The number of rows that the daemon decodes in one turn of its event loop. */
const TURN_ROWS_COUNT = 2_000

export type ScanEnv = Pick<CallEnv<ScanRequest, ScanReply>, 'self' | 'call' | 'nowMs' | 'wallMs'>

/** One node's complete answer to a scan. */
export interface Part {
  readonly node: PeerId
  readonly bytes: Buffer
  readonly position: number | undefined
}

/** Collects the rows for one query. Each node contributes all of its rows, or none and is named in `unreached`. */
export class Gathering {
  readonly #env: ScanEnv
  readonly #nodes: readonly NodeInfo[]
  readonly #signal: AbortSignal
  readonly #untilMs: number
  readonly #fanOut: number | undefined
  readonly #member: string | undefined
  readonly #failed = new Map<PeerId, UnreachedNode>()
  readonly #asked = new Set<PeerId>()
  readonly #partitions: (TablePartition & { readonly node: PeerId; readonly table: string })[] = []

  /** A node that has not finished at `untilMs`, in `env.nowMs` time, counts as unreached. `member` runs the query. */
  constructor(
    env: ScanEnv,
    nodes: readonly NodeInfo[],
    options: { signal: AbortSignal; untilMs: number; fanOut?: number | undefined; member?: string | undefined },
  ) {
    this.#env = env
    // An ephemeral node that is off has kept nothing.
    this.#nodes = nodes.filter((node) => node.state === 'alive' || !isEphemeral(node))
    this.#signal = options.signal
    this.#untilMs = options.untilMs
    this.#fanOut = options.fanOut
    this.#member = options.member
  }

  get answeredCount(): number {
    return this.#asked.size - this.#failed.size
  }

  get unreached(): UnreachedNode[] {
    const reports = this.#partitions.filter(({ node }) => !this.#failed.has(node))
    const served = new Set(reports.filter(({ problem }) => !problem).map(({ table, id }) => `${table} ${id}`))
    const missing = new Map(this.#failed)
    for (const { table, id, problem } of reports) {
      if (!problem || served.has(`${table} ${id}`) || missing.has(id)) continue
      const name = this.#nodes.find((node) => node.id === id)?.name || id
      missing.set(id, { node: id, name, code: 'GROUP_UNREACHABLE', reason: problem })
    }
    return [...missing.values()].sort((one, other) => (one.name < other.name ? -1 : 1))
  }

  /**
   * Returns the parts of each scan. Throws `SQL_LIMIT`, or with `mayReplan`, `SQL_INVALID` if an expression fails at a
   * node. `positions` restricts the scans to newer rows.
   */
  async collect(
    scans: readonly PlannedScan[],
    { positions, mayReplan }: { positions?: ReadonlyMap<PeerId, number> | undefined; mayReplan?: boolean } = {},
  ): Promise<Part[][]> {
    const parts = scans.map(() => new Map<PeerId, Part>())
    let bytesLeft = GATHERED_MIB_MAX * 2 ** 20
    let fatal: RoostError | undefined
    const charge = (bytes: number): void => {
      if ((bytesLeft -= bytes) < 0)
        fatal ??= new RoostError('SQL_LIMIT', `the query needs over ${GATHERED_MIB_MAX} MiB of rows from the nodes`)
      if (fatal) throw fatal
    }
    const readAll = async (node: PeerId, isGridWide: boolean): Promise<void> => {
      for (const [index, { table, scan }] of scans.entries())
        if (Boolean(table.isGridWide) === isGridWide)
          parts[index]?.set(node, await this.#read(node, scan, positions && (positions.get(node) ?? -1), charge))
    }
    const ask = async (node: NodeInfo): Promise<void> => {
      try {
        await readAll(node.id, false)
      } catch (thrown) {
        const error = asRoostError(thrown)
        if (mayReplan && error.code === 'SQL_INVALID') fatal ??= error
        else if (error !== fatal) throw reworded(error)
      }
    }
    await readAll(this.#env.self, true)
    const nodes = scans.every(({ table }) => table.isGridWide)
      ? []
      : this.#nodes.filter(({ id }) => !this.#failed.has(id))
    for (const { id } of nodes) this.#asked.add(id)
    const { unreached } = await fanOut(nodes, ask, this.#fanOut)
    for (const entry of unreached) this.#failed.set(entry.node, entry)
    this.#signal.throwIfAborted()
    if (fatal) throw fatal
    const answered = nodes.map(({ id }) => id).filter((id) => !this.#failed.has(id))
    return scans.map(({ table }, index) =>
      (table.isGridWide ? [this.#env.self] : answered).flatMap((id) => parts[index]?.get(id) ?? []),
    )
  }

  async #read(node: PeerId, scan: Scan, after: number | undefined, charge: (bytes: number) => void): Promise<Part> {
    const id = randomInt(2 ** 47)
    const pages: Uint8Array[] = []
    for (;;) {
      // Leave time for the other nodes if this one is silent in the first of two rounds.
      const timeoutMs = Math.min(PAGE_TIMEOUT_MS, Math.floor(0.6 * (this.#untilMs - this.#env.nowMs)))
      if (timeoutMs <= 0) throw new RoostError('CALL_TIMEOUT', 'no time is left for the query')
      const request: ScanRequest =
        pages.length === 0
          ? {
              type: 'open',
              id,
              scan,
              ...(after !== undefined && { after }),
              ...(this.#member && { member: this.#member }),
            }
          : { type: 'next', id, page: pages.length }
      const reply = await this.#env.call(node, request, { timeoutMs, signal: this.#signal })
      charge(reply.bytes.length)
      pages.push(reply.bytes)
      if (reply.type === 'more') continue
      const bytes = Buffer.concat(pages)
      // Check the rows now, while a failure can still be attributed to this node.
      for await (const _ of batchesOf([bytes], scan)) this.#signal.throwIfAborted()
      this.#partitions.push(...reply.partitions.map((partition) => ({ ...partition, node, table: scan.table })))
      return { node, bytes, position: reply.position }
    }
  }
}

/** Yields the rows of a scan in batches. A row of which several nodes have a copy appears once. */
export async function* rowsOf(parts: readonly Part[], { table, scan }: PlannedScan): AsyncGenerator<Row[], void, void> {
  const key = outputColumns(scan).findIndex(({ name }) => name === table.key)
  const seen = new Set<Value | undefined>()
  for await (const rows of batchesOf(
    parts.map(({ bytes }) => bytes),
    scan,
  ))
    yield key < 0 ? rows : rows.filter((row) => !seen.has(row[key]) && seen.add(row[key]))
}

async function* batchesOf(answers: readonly Buffer[], scan: Scan): AsyncGenerator<Row[], void, void> {
  const batch: Row[] = []
  for (const bytes of answers)
    for (const rows of decodeRows(bytes, outputColumns(scan).length))
      for (const row of rows) {
        if (batch.push(row) < TURN_ROWS_COUNT) continue
        yield batch.splice(0)
        await nextTurn()
      }
  if (batch.length > 0) yield batch
}

function reworded(error: RoostError): RoostError {
  if (error.code === 'PROTOCOL_UNKNOWN') return new RoostError('ROUTE_NOT_FOUND', error.message)
  return error.code === 'CALL_TIMEOUT' ? new RoostError(error.code, 'it did not answer in time') : error
}
