import { asRoostError, type CallEnv, type ErrorCode, type Runtime } from '../../../overlay/index.ts'

/** A longer gap between two ticks, which are a second apart, shows that the event loop was blocked. */
const GAP_MS_MAX = 1_500
const ATTEMPTS_COUNT_MAX = 3
const SILENCE_CODES: readonly ErrorCode[] = ['CALL_TIMEOUT', 'PEER_UNREACHABLE', 'CONNECTION_LOST']

/**
 * Notices when the application blocks the event loop. Afterwards, timeouts fire before the replies that have arrived
 * meanwhile are read, so they say nothing about the peers.
 */
export class Stalls {
  readonly #runtime: Pick<Runtime, 'nowMs'>
  #tickedAtMs: number
  #stalledAtMs = -Infinity

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime
    this.#tickedAtMs = runtime.nowMs
  }

  /** Call it every second. */
  tick(): void {
    const { nowMs } = this.#runtime
    if (nowMs - this.#tickedAtMs > GAP_MS_MAX) this.#stalledAtMs = nowMs
    this.#tickedAtMs = nowMs
  }

  /** Returns an environment that repeats a call if it has failed across a stall. Its calls must be idempotent. */
  retrying<Request, Reply>(env: CallEnv<Request, Reply>): CallEnv<Request, Reply> {
    const call: typeof env.call = async (to, request, options) => {
      for (let attempt = 1; ; attempt++) {
        const startMs = this.#runtime.nowMs
        try {
          return await env.call(to, request, options)
        } catch (error) {
          this.tick()
          const isExcused = this.#stalledAtMs > startMs && SILENCE_CODES.includes(asRoostError(error).code)
          if (!isExcused || attempt === ATTEMPTS_COUNT_MAX) throw error
        }
      }
    }
    // A copy would freeze the environment's clocks, which are getters.
    return Object.assign(Object.create(env) as typeof env, { call })
  }
}
