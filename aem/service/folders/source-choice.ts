import type { PeerId } from '../../../overlay/index.ts'

/** A relay is dropped after this many seconds without a byte, not even a heartbeat. */
const SILENT_S_MAX = 3
/** How long the rates of a relay and of the sender are measured. */
const RELAY_SAMPLE_S = 10
const SENDER_SAMPLE_S = 3
/** A slow relay is kept if the transfer ends within this time anyway. */
const REMAINING_S_MIN = 20
/** The sender replaces a relay only if it is this much faster, because the whole chain depends on its uplink. */
const SPEEDUP_MIN = 2
/** The sender is the last resort, and may be waiting for a slow upload. */
const STALLED_S_MAX = 300

/** What happened to a download in one second. */
export interface Sample {
  readonly wasHeard: boolean
  readonly storedBytes: number
  readonly remainingBytes: number
}

/** Decides which node a member of a chain reads from: the nearest relay that works, unless the sender is much faster. */
export class SourceChoice {
  /** The usable sources. The sender is the last. */
  readonly #sources: PeerId[]
  readonly #sender: PeerId
  /** Set while the sender is on trial: the rate of the relay that it must beat, in bytes per second. */
  #relayRate: number | undefined
  #senderRate = Infinity
  #window = { seconds: 0, bytes: 0 }
  #idleSeconds = 0

  constructor(relays: readonly PeerId[], sender: PeerId) {
    this.#sources = [...relays.filter((node) => node !== sender), sender]
    this.#sender = sender
  }

  /** The node to read from, or undefined once all have failed. */
  get source(): PeerId | undefined {
    return this.#relayRate === undefined ? this.#sources[0] : this.#sender
  }

  /** Records that `source` has failed. */
  fail(): void {
    if (this.#relayRate === undefined) this.#sources.shift()
    else this.#senderRate = 0
    this.#restart()
  }

  /** Records one second, which may change `source`. */
  tick({ wasHeard, storedBytes, remainingBytes }: Sample): void {
    const isSender = this.source === this.#sender
    const isActive = storedBytes > 0 || (wasHeard && !isSender)
    this.#idleSeconds = isActive ? 0 : this.#idleSeconds + 1
    if (this.#idleSeconds >= (isSender ? STALLED_S_MAX : SILENT_S_MAX)) return this.fail()
    this.#window = { seconds: this.#window.seconds + 1, bytes: this.#window.bytes + storedBytes }
    if (this.#window.seconds < (isSender ? SENDER_SAMPLE_S : RELAY_SAMPLE_S)) return
    const rate = this.#window.bytes / this.#window.seconds
    if (!isSender) {
      const isSlow = remainingBytes > REMAINING_S_MIN * rate && this.#senderRate >= SPEEDUP_MIN * rate
      this.#restart(isSlow ? rate : undefined)
    } else if (this.#relayRate !== undefined) {
      this.#senderRate = rate
      if (rate >= SPEEDUP_MIN * this.#relayRate) this.#sources.splice(0, this.#sources.length - 1)
      this.#restart()
    }
  }

  #restart(relayRate?: number): void {
    this.#relayRate = relayRate
    this.#window = { seconds: 0, bytes: 0 }
    this.#idleSeconds = 0
  }
}
