import { randomBytes } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { History } from './history.ts'
import { requireMovable, schemeOf } from './location.ts'
import type { NewTransfer, TransferRecord, TransferReport } from './schemas.ts'
import { Transfer, type TransferDependencies } from './transfer.ts'

/**
 * The maximum number of concurrent transfers of each kind, so that none waits hours for another kind. Each uses a few
 * MiB of memory, whatever its size. Two runs of `archive` could copy the same files.
 */
const RUNNING_COUNT_MAX = { copy: 4, archive: 1, recall: 4 } as const
/** The maximum number of transfers remembered. The oldest finished one is evicted first. */
const KNOWN_COUNT_MAX = 1_000

/** Queues and runs copies between volumes and other locations. They continue without a connected client. */
export class Transfers {
  readonly #dependencies: TransferDependencies
  /** All transfers by id, oldest first. */
  readonly #known = new Map<string, Transfer>()
  readonly #runningCounts = { copy: 0, archive: 0, recall: 0 }
  #isStopped = false

  private constructor(dependencies: TransferDependencies) {
    this.#dependencies = dependencies
  }

  /** Loads the transfers saved in a directory and restarts the unfinished ones. */
  static async open(dependencies: Omit<TransferDependencies, 'history'>, directory: string): Promise<Transfers> {
    const { history, records } = await History.open(directory, dependencies.host.log)
    const transfers = new Transfers({ ...dependencies, history })
    for (const record of records) {
      if (record.state === 'running') Object.assign(record, { state: 'waiting', again: 'the daemon was restarted' })
      transfers.#add(record)
    }
    transfers.#runNext()
    return transfers
  }

  /** Queues a transfer. Throws `BUSY` if the queue is full. */
  async start(
    { from, to, isRecursive = false, isMove, isArchive, isForced, isPlaced = false }: NewTransfer,
    member: string,
  ): Promise<TransferReport> {
    for (const location of [from, to]) schemeOf(location)
    if ('volume' in from && 'volume' in to && from.volume === to.volume)
      throw new RoostError('USAGE', 'the source and destination of a transfer cannot be in the same volume', {
        hint: `use POST /xfs/volumes/${to.volume}/changes, which copies without moving data`,
      })
    if (isMove) requireMovable(from, to)
    const options = { ...(isMove && { isMove }), ...(isArchive && { isArchive }), ...(isForced && { isForced }) }
    return this.queue({ member, from, to, isRecursive, isPlaced, ...options })
  }

  /** Queues a transfer that the caller has checked. */
  async queue(
    request: Pick<TransferRecord, 'member' | 'from' | 'to'> & Partial<TransferRecord>,
  ): Promise<TransferReport> {
    const { history, host } = this.#dependencies
    if (this.#known.size >= KNOWN_COUNT_MAX) await this.#forgetOne()
    const record: TransferRecord = {
      id: randomBytes(4).toString('hex'),
      isRecursive: true,
      isPlaced: false,
      ...request,
      state: 'waiting',
      createdMs: Math.floor(host.runtime.wallMs),
      bytes: 0,
      filesCount: 0,
      beginningsCount: 0,
    }
    await history.save(record)
    const transfer = this.#add(record)
    this.#runNext()
    return transfer.report
  }

  /** Returns the records of all transfers, oldest first. */
  records(): Readonly<TransferRecord>[] {
    return Array.from(this.#known.values(), ({ record }) => record)
  }

  /** Lists the transfers. With `guest`, this method and the next two see only that member's transfers between volumes. */
  list(guest?: string): TransferReport[] {
    return [...this.#known.values()].filter((transfer) => transfer.isVisibleTo(guest)).map(({ report }) => report)
  }

  get(id: string, guest?: string): TransferReport {
    return this.#find(id, guest).report
  }

  /** Cancels a transfer, and resolves once its partial files have been removed. */
  async cancel(id: string, guest?: string): Promise<TransferReport> {
    const transfer = this.#find(id, guest)
    await transfer.cancel()
    return transfer.report
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    const running = this.#inState('running')
    await Promise.all(running.map((transfer) => transfer.suspend()))
  }

  #add(record: TransferRecord): Transfer {
    const transfer = new Transfer(this.#dependencies, record)
    this.#known.set(record.id, transfer)
    return transfer
  }

  #runNext(): void {
    if (this.#isStopped) return
    for (const transfer of this.#inState('waiting')) {
      const kind = transfer.record.task ?? 'copy'
      if (this.#runningCounts[kind] === RUNNING_COUNT_MAX[kind]) continue
      this.#runningCounts[kind]++
      void transfer.run().finally(() => {
        this.#runningCounts[kind]--
        this.#runNext()
      })
    }
  }

  #inState(...states: readonly TransferReport['state'][]): Transfer[] {
    return [...this.#known.values()].filter(({ report }) => states.includes(report.state))
  }

  async #forgetOne(): Promise<void> {
    const [oldest] = this.#inState('done', 'failed', 'cancelled')
    if (!oldest)
      throw new RoostError('BUSY', `this node already has ${KNOWN_COUNT_MAX} unfinished transfers`, {
        hint: 'cancel some with `roost fs transfers ID --cancel`, or use another node',
      })
    const { id } = oldest.report
    this.#known.delete(id)
    await this.#dependencies.history.forget(id)
  }

  #find(id: string, guest: string | undefined): Transfer {
    const found = [...this.#known].filter(([known, transfer]) => known.startsWith(id) && transfer.isVisibleTo(guest))
    if (found.length === 1) return found[0]![1]
    throw new RoostError(
      'TRANSFER_NOT_FOUND',
      found.length === 0
        ? `transfer ${id} not found on this node`
        : `ambiguous transfer id ${id}: it matches ${found.length} transfers`,
    )
  }
}
