import { setTimeout as sleep } from 'node:timers/promises'
import { RoostError, Semaphore, Throttle } from '../../overlay/index.ts'

/** Streams are paced in pieces that take about this long. */
const PIECE_MS = 100
/** The daemon paces whole chunks. Below this rate, its pauses would look like a stalled upload. */
const LENT_RATE_MIN = 100 * 1_024

export interface LimitOptions {
  /** A rate as rsync writes it. */
  readonly bwlimit?: string
}

/** Paces the file data that a command sends or receives. */
export class BandwidthLimit {
  readonly #bytesPerS: number
  readonly #throttle: Throttle
  readonly #turn = new Semaphore(1)

  constructor(bytesPerS: number, signal: AbortSignal) {
    this.#bytesPerS = bytesPerS
    this.#throttle = new Throttle({ nowMs: () => performance.now(), sleep: (ms) => sleep(ms, undefined, { signal }) })
  }

  /** Returns undefined without a limit. Throws `USAGE` if the rate is invalid. */
  static of({ bwlimit }: LimitOptions, context: { readonly signal: AbortSignal }): BandwidthLimit | undefined {
    const bytesPerS = bwlimit === undefined ? 0 : parseRate(bwlimit)
    return bytesPerS === 0 ? undefined : new BandwidthLimit(bytesPerS, context.signal)
  }

  /** Resolves when this many bytes may pass. */
  take(bytesCount: number): Promise<void> {
    return this.#turn.run(() => this.#throttle.take(bytesCount, this.#bytesPerS))
  }

  get canLend(): boolean {
    return this.#bytesPerS >= LENT_RATE_MIN
  }

  /** Gives the whole rate to a transfer that the daemon paces. All other data waits meanwhile. */
  lend<Result>(transfer: (bytesPerS: number) => Promise<Result>): Promise<Result> {
    return this.#turn.run(() => transfer(this.#bytesPerS))
  }

  /** Yields copies of a buffer's pieces, each when it may pass. The consumer may free them. */
  async *paced(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
    const pieceBytes = Math.ceil((this.#bytesPerS * PIECE_MS) / 1_000)
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const piece = new Uint8Array(bytes.subarray(at, at + pieceBytes))
      await this.take(piece.length)
      yield piece
    }
  }
}

/** Returns bytes per second. As in rsync, a bare number is in KiB, `M` and `MiB` are binary, and `MB` is decimal. */
export function parseRate(text: string): number {
  const [, number, letter, suffix] = /^(\d+(?:\.\d*)?|\.\d+) ?(?:b|([kmgt])(i?b)?)?(?:\/s)?$/i.exec(text) ?? []
  const power = letter ? 1 + 'kmgt'.indexOf(letter.toLowerCase()) : /b/i.test(text) ? 0 : 1
  const bytesPerS = Number(number) * (suffix?.length === 1 ? 1_000 : 1_024) ** power
  if (bytesPerS === 0 || (bytesPerS >= 512 && Number.isFinite(bytesPerS))) return bytesPerS
  throw new RoostError('USAGE', `--bwlimit ${text}: expected a rate of at least 512 bytes per second`, {
    hint: 'write 500 for 500 KiB/s, 1.5M for 1.5 MiB/s, or 0 for no limit',
  })
}
