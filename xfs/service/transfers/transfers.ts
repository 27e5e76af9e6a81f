import { randomBytes } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { History } from './history.ts'
import { requireMovable, schemeOf } from './place.ts'
import type { NewTransfer, TransferRecord, TransferReport } from './schemas.ts'
import { Transfer, type TransferDependencies } from './transfer.ts'

/** Transfers that run side by side. Each holds some MiB in memory, whatever it copies. */
const RUNNING_COUNT_MAX = 4
/** Transfers that are known; the oldest that is over makes room for the next. */
const KNOWN_COUNT_MAX = 1_000

/** Copies between volumes and places outside the grid: this node makes them, whether or not somebody waits. */
export class Transfers {
  readonly #dependencies: TransferDependencies
  /** In the order in which they came. */
  readonly #known = new Map<string, Transfer>()
  #runningCount = 0
  #isStopped = false

  private constructor(dependencies: TransferDependencies) {
    this.#dependencies = dependencies
  }

  /** With those in a directory: what had not come to its end begins anew. */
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

  /** `BUSY` where too many wait. */
  async start(
    { from, to, isRecursive = false, isMove, isForced }: NewTransfer,
    member: string,
  ): Promise<TransferReport> {
    for (const place of [from, to]) schemeOf(place)
    if ('volume' in from && 'volume' in to && from.volume === to.volume)
      throw new RoostError('USAGE', 'within a volume nothing has to be transferred', {
        hint: `POST /xfs/volumes/${to.volume}/changes copies at once`,
      })
    if (isMove) requireMovable(from, to)
    const { history, host } = this.#dependencies
    if (this.#known.size >= KNOWN_COUNT_MAX) await this.#forgetOne()
    const record: TransferRecord = {
      id: randomBytes(4).toString('hex'),
      member,
      from,
      to,
      isRecursive,
      ...(isMove && { isMove }),
      ...(isForced && { isForced }),
      isPlaced: false,
      state: 'waiting',
      createdMs: Math.floor(host.runtime.wallMs),
      bytes: 0,
      filesCount: 0,
      beginningsCount: 0,
    }
    await history.keep(record)
    const transfer = this.#add(record)
    this.#runNext()
    return transfer.report
  }

  list(): TransferReport[] {
    return Array.from(this.#known.values(), ({ report }) => report)
  }

  get(id: string): TransferReport {
    return this.#find(id).report
  }

  /** Resolves when nothing of it is left that is not whole. */
  async cancel(id: string): Promise<TransferReport> {
    const transfer = this.#find(id)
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
    for (const transfer of this.#inState('waiting').slice(0, RUNNING_COUNT_MAX - this.#runningCount)) {
      this.#runningCount++
      void transfer.run().finally(() => {
        this.#runningCount--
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
      throw new RoostError('BUSY', `${KNOWN_COUNT_MAX} transfers wait here already`, {
        hint: '`roost fs transfers` shows them; cancel some, or ask another node',
      })
    const { id } = oldest.report
    this.#known.delete(id)
    await this.#dependencies.history.forget(id)
  }

  #find(id: string): Transfer {
    const found = [...this.#known].filter(([known]) => known.startsWith(id))
    if (found.length === 1) return found[0]![1]
    throw new RoostError(
      'TRANSFER_NOT_FOUND',
      found.length === 0 ? `no transfer ${id} is known here` : `${found.length} transfers begin with ${id}`,
    )
  }
}
