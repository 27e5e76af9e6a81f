import type { DataHost, Volume } from '../data/index.ts'

/** How long a silent catalog gets before this node works offline. It allows for an election. */
const SILENT_MS = 4_000
/** The same, if the voters are known to be down. */
const DOWN_MS = 300
/** How long an answer shows that there is a quorum, and how long a request may take before that is checked again. */
const TRUSTED_MS = 500

/** Finds out whether a volume has a quorum, in much less time than a request takes to fail. */
export class QuorumWatch {
  readonly #host: Pick<DataHost, 'self' | 'runtime' | 'nodes' | 'sleep'>
  readonly #volume: () => Volume
  #answeredMs = -Infinity
  #probing: Promise<boolean> | undefined

  constructor(host: Pick<DataHost, 'self' | 'runtime' | 'nodes' | 'sleep'>, volume: () => Volume) {
    this.#host = host
    this.#volume = volume
  }

  /** Asks the catalog, unless it has just answered. A command that is never sent cannot have an unknown outcome. */
  async hasQuorum(): Promise<boolean> {
    if (this.#host.runtime.nowMs - this.#answeredMs < TRUSTED_MS) return true
    return (this.#probing ??= this.#probe().finally(() => (this.#probing = undefined)))
  }

  /** Returns the result of a request, or undefined as soon as the quorum is found to be lost. */
  async whileAnswering<Result>(request: Promise<Result>): Promise<{ readonly result: Result } | undefined> {
    const answer = request.then((result) => ({ result }))
    for (;;) {
      const early = await Promise.race([answer, this.#host.sleep(TRUSTED_MS)])
      if (early) return early
      const late = await Promise.race([answer, this.hasQuorum()])
      if (late !== true) return late || undefined
    }
  }

  async #probe(): Promise<boolean> {
    const { self, nodes, runtime } = this.#host
    const volume = this.#volume()
    const voters = volume.group?.configuration.voters ?? []
    const isDown = (peer: string): boolean => peer !== self && ['dead', 'left'].includes(nodes.get(peer)?.state ?? '')
    const isKnownLost = voters.length > 0 && 2 * voters.filter(({ peer }) => isDown(peer)).length >= voters.length
    const hasQuorum = await volume.hasQuorum(isKnownLost ? DOWN_MS : SILENT_MS)
    if (hasQuorum) this.#answeredMs = runtime.nowMs
    return hasQuorum
  }
}
