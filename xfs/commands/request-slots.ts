import { asRoostError, Semaphore } from '../../overlay/index.ts'

/** Matches the codes of errors that the requests behind would meet too, each after a long wait or upload. */
const LASTING = /UNREACHABLE|TIMEOUT|QUOTA|^(VOLUME_OFFLINE|ENOSPC|EDQUOT)$/

/** Limits concurrent requests. If one fails for a lasting reason, those that are waiting fail with it. */
export class RequestSlots {
  readonly #slots: Semaphore
  #failure: { readonly thrown: unknown } | undefined

  constructor(count: number) {
    this.#slots = new Semaphore(count)
  }

  run<Result>(send: () => Promise<Result>): Promise<Result> {
    const earlier = this.#failure
    return this.#slots.run(async () => {
      if (this.#failure !== earlier) throw this.#failure?.thrown
      try {
        return await send()
      } catch (thrown) {
        if (LASTING.test(asRoostError(thrown).code)) this.#failure = { thrown }
        throw thrown
      }
    })
  }
}
