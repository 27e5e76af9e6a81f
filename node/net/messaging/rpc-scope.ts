import { RoostError } from '../../../overlay/index.ts'
import type { CallEnv, CallOptions, PeerId, Runtime } from '../../../overlay/index.ts'
import { after } from './timers.ts'
import { cancelled } from './link.ts'

/** The client side of one RPC protocol. Stopping it cancels all pending calls and sleeps. */
export class RpcScope {
  readonly #runtime: Runtime
  readonly #open = new Set<() => void>()
  #isStopped = false

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  env<Request, Reply>(
    call: (to: PeerId, request: Request, options: CallOptions) => Promise<Reply>,
  ): CallEnv<Request, Reply> {
    const runtime = this.#runtime
    return {
      self: runtime.self,
      rng: runtime.rng,
      crypto: runtime.crypto,
      tasks: runtime.tasks,
      get nowMs() {
        return runtime.nowMs
      },
      get wallMs() {
        return runtime.wallMs
      },
      call: (to, request, options) =>
        this.#isStopped
          ? Promise.reject(cancelled(to))
          : this.#untilStopped(call(to, request, options), () => cancelled(to)),
      sleep: (delayMs, woken) => this.#sleep(delayMs, woken),
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of [...this.#open]) cancel()
  }

  #sleep(delayMs: number, woken?: Promise<void>): Promise<void> {
    const over = Promise.withResolvers<void>()
    const stopTimer = after(delayMs, over.resolve)
    void woken?.then(over.resolve)
    const sleep = this.#untilStopped(over.promise, () => new RoostError('CANCELLED', 'the protocol was stopped'))
    sleep.then(stopTimer, stopTimer)
    return sleep
  }

  #untilStopped<Result>(promise: Promise<Result>, reason: () => RoostError): Promise<Result> {
    return new Promise((resolve, reject) => {
      const cancel = (): void => {
        this.#open.delete(cancel)
        reject(reason())
      }
      this.#open.add(cancel)
      promise.then(
        (result) => {
          this.#open.delete(cancel)
          resolve(result)
        },
        (error: unknown) => {
          this.#open.delete(cancel)
          reject(error)
        },
      )
      if (this.#isStopped) cancel()
    })
  }
}
