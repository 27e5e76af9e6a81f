import { Batches } from '../protocol/index.ts'
import type { Frame } from './frame.ts'
import { PUTS_COUNT_MAX } from './terms.ts'

/** Answers in the order of the requests; undefined where the peer's listener cannot be reached. */
type AskAll = (requests: readonly Frame[], signal: AbortSignal) => Promise<readonly Frame[] | undefined>

interface Put {
  readonly request: Frame
  readonly signal: AbortSignal
  readonly givenUp: Promise<never>
}

/** Small objects for one store. Those that come while a batch is under way are the next: in one write, into one pack, and with one sync. */
export class SmallPuts {
  readonly #askAll: AskAll
  readonly #batches = new Batches({
    run: (puts: readonly Put[]) => this.#send(puts),
    atOnceCount: 1,
    countMax: PUTS_COUNT_MAX,
  })

  constructor(askAll: AskAll) {
    this.#askAll = askAll
  }

  /** Rejects as soon as `signal` says so. Its batch goes on while anybody waits for it. */
  async ask({ head, body }: Frame, signal: AbortSignal): Promise<Frame | undefined> {
    signal.throwIfAborted()
    const { promise: givenUp, reject } = Promise.withResolvers<never>()
    const giveUp = (): void => reject(signal.reason)
    signal.addEventListener('abort', giveUp)
    try {
      // A copy: who has given up uses its memory for something else.
      const request = { head, body: Buffer.from(body) }
      return await Promise.race([this.#batches.add({ request, signal, givenUp }), givenUp])
    } finally {
      signal.removeEventListener('abort', giveUp)
    }
  }

  async #send(puts: readonly Put[]): Promise<readonly (Frame | undefined)[]> {
    const wanted = puts.filter(({ signal }) => !signal.aborted)
    if (wanted.length === 0) return []
    const ending = new AbortController()
    void Promise.allSettled(wanted.map(({ givenUp }) => givenUp)).then(() => ending.abort())
    const requests = wanted.map(({ request }) => request)
    const answers = await this.#askAll(requests, ending.signal)
    return puts.map((put) => answers?.[wanted.indexOf(put)])
  }
}
