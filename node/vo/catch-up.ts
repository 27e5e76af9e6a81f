import type { PeerId, Roster } from '../../overlay/index.ts'

/** How long a node may be without peers before its roster counts as stale. */
export const OFFLINE_MS = 60_000
/** How long to wait for a second roster. Waiting indefinitely would keep the last two nodes of a grid apart. */
export const CATCH_UP_MS = 5_000
/** How many other nodes to dial for a second roster. */
const DIALS_COUNT = 8

export interface CatchUpDependencies {
  readonly self: PeerId
  readonly roster: Roster
  /** Returns the nodes to try first. */
  readonly known: () => Promise<readonly PeerId[]>
  readonly connect: (peer: PeerId) => Promise<void>
}

/**
 * Keeps a node that was offline from trusting its first peer, which may have been revoked meanwhile and would not say
 * so. The peer waits until this node has merged the roster of another node, with another owner if there is one.
 */
export class CatchUp {
  readonly #parts: CatchUpDependencies
  /** The peers that wait, each with the function that releases it. Undefined once this node has caught up. */
  #waiting: Map<PeerId, PromiseWithResolvers<void>> | undefined
  #onlineAtMs: number

  constructor(parts: CatchUpDependencies, isCurrent: boolean) {
    this.#parts = parts
    this.#onlineAtMs = isCurrent ? Date.now() : -Infinity
  }

  /** Records that this node has peers. Call it more often than `OFFLINE_MS`. The wall clock also counts a suspend. */
  noteOnline(): void {
    if (Date.now() - this.#onlineAtMs > OFFLINE_MS) this.#waiting ??= new Map()
    this.#onlineAtMs = Date.now()
  }

  /** Resolves when a peer whose roster has just been merged may be trusted. */
  async confirm(peer: PeerId): Promise<void> {
    this.noteOnline()
    const waiting = this.#waiting
    if (!waiting) return
    const sources = this.#sourcesFor(peer)
    if (sources.size > 0 && ![...waiting.keys()].some((other) => sources.has(other))) {
      const released = waiting.get(peer) ?? Promise.withResolvers<void>()
      waiting.set(peer, released)
      const timeout = setTimeout(released.resolve, CATCH_UP_MS).unref()
      const dialled = this.#dial(sources)
      // Failed dials end the wait early only if they covered every source.
      await (sources.size <= DIALS_COUNT ? Promise.race([released.promise, dialled]) : released.promise)
      clearTimeout(timeout)
    }
    this.#waiting = undefined
    for (const { resolve } of waiting.values()) resolve()
  }

  async #dial(sources: ReadonlySet<PeerId>): Promise<void> {
    const { known, connect } = this.#parts
    await Promise.allSettled(
      [...new Set([...(await known()), ...sources])]
        .filter((id) => sources.has(id))
        .slice(0, DIALS_COUNT)
        .map(connect),
    )
  }

  /** Returns the nodes that can report whether a peer has been revoked. */
  #sourcesFor(peer: PeerId): Set<PeerId> {
    const {
      self,
      roster: { view },
    } = this.#parts
    const theirs = view.nodes.get(peer)?.owners
    const others = [...view.nodes.values()].filter(
      ({ id, isClient }) => !isClient && id !== self && id !== peer && view.standingOf('node', id) === 'active',
    )
    const independent = others.filter(({ owners }) => ![...owners].some((owner) => owner && theirs?.has(owner)))
    return new Set((independent.length > 0 ? independent : others).map(({ id }) => id))
  }
}
