import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Table, TablePartition } from '../../../../overlay/contract/index.ts'
import { Mutex, RoostError, type PeerId } from '../../../../overlay/index.ts'
import { PAGE_BYTES_MAX, PARTITIONS_COUNT_MAX, PROBLEM_CHARS_MAX, type ScanReply, type ScanRequest } from '../wire.ts'
import { evaluateScan } from './evaluate.ts'
import { encodeRows } from './rows.ts'

const SCANS_COUNT_MAX = 64
/** Exceeds what a coordinator runs at one node, so at this limit its least recently used scan must be abandoned. */
export const SCANS_PER_PEER_MAX = 8
const IDLE_MS = 30_000
/** How long a node works on a page. It then replies with what it has, and does nothing until it is asked again. */
const PAGE_MS = 500

/** Finds a table for a node's query. `member` is the unverified claim of who asks. */
type FindTable = (name: string, from: PeerId, member: string | undefined) => Table | undefined

interface Cursor {
  readonly peer: PeerId
  readonly pages: AsyncGenerator<ScanReply, void, void>
  readonly timer: NodeJS.Timeout
  page: number
  reply: Promise<IteratorResult<ScanReply, void>>
}

/** Answers the scans that coordinators send to this node. */
export class ScanServer {
  readonly #tableOf: FindTable
  /** The open scans, least recently used first. */
  readonly #cursors = new Map<string, Cursor>()
  /** Admits one batch per turn of the event loop, however many scans are open. */
  readonly #turns = new Mutex()

  /** A table that `tableOf` does not find has no rows at this node. */
  constructor(tableOf: FindTable) {
    this.#tableOf = tableOf
  }

  async answer(from: PeerId, request: ScanRequest): Promise<ScanReply> {
    const key = `${from} ${request.id}`
    const page = request.type === 'open' ? 0 : request.page
    const cursor = this.#cursors.get(key) ?? (request.type === 'open' ? this.#open(key, from, request) : undefined)
    if (!cursor || (page !== cursor.page && page !== cursor.page + 1)) throw expired()
    if (page > cursor.page) [cursor.page, cursor.reply] = [page, cursor.pages.next()]
    cursor.timer.refresh()
    this.#cursors.delete(key)
    this.#cursors.set(key, cursor)
    let reply: ScanReply | void = undefined
    try {
      reply = (await cursor.reply).value
    } finally {
      if (!reply || reply.type === 'last') this.#close(key)
    }
    if (!reply) throw expired()
    return reply
  }

  stop(): void {
    for (const key of this.#cursors.keys()) this.#close(key)
  }

  #open(key: string, peer: PeerId, request: ScanRequest & { type: 'open' }): Cursor {
    const own = [...this.#cursors].filter(([, cursor]) => cursor.peer === peer)
    for (const [abandoned] of own.slice(0, 1 - SCANS_PER_PEER_MAX)) this.#close(abandoned)
    if (this.#cursors.size >= SCANS_COUNT_MAX) throw new RoostError('BUSY', 'it is answering too many queries')
    const pages = this.#pages(peer, request)
    return { peer, pages, page: 0, reply: pages.next(), timer: setTimeout(() => this.#close(key), IDLE_MS).unref() }
  }

  #close(key: string): void {
    const cursor = this.#cursors.get(key)
    this.#cursors.delete(key)
    clearTimeout(cursor?.timer)
    cursor?.pages.return().catch(() => {})
  }

  async *#pages(
    peer: PeerId,
    { scan, after, member }: ScanRequest & { type: 'open' },
  ): AsyncGenerator<ScanReply, void, void> {
    await this.#turns.run(() => nextTurn())
    const table = this.#tableOf(scan.table, peer, member)
    const position = table?.position?.()
    const partitions: TablePartition[] = []
    const report = ({ id, problem }: TablePartition): void => {
      if (
        partitions.push({ id, ...(problem && { problem: problem.slice(0, PROBLEM_CHARS_MAX) }) }) > PARTITIONS_COUNT_MAX
      )
        throw new RoostError('SQL_LIMIT', `its part of ${scan.table} has over ${PARTITIONS_COUNT_MAX} partitions`)
    }
    let bytes = Buffer.alloc(0)
    let startMs = performance.now()
    for await (const rows of table ? evaluateScan(scan, table, { after, until: position, report }) : []) {
      bytes = Buffer.concat([bytes, encodeRows(rows)])
      while (bytes.length > PAGE_BYTES_MAX || performance.now() - startMs > PAGE_MS) {
        yield { type: 'more', bytes: bytes.subarray(0, PAGE_BYTES_MAX) }
        bytes = bytes.subarray(PAGE_BYTES_MAX)
        startMs = performance.now()
      }
      await this.#turns.run(() => nextTurn())
    }
    yield { type: 'last', bytes, partitions, ...(position !== undefined && { position }) }
  }
}

function expired(): RoostError {
  return new RoostError('CONFLICT', 'it restarted or dropped the query')
}
