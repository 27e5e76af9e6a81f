import { pick, type Rng } from '../../overlay/index.ts'

/** Real messages, by channel and type, from which forgeries are derived. */

/** Maximum number of messages kept per type. New messages overwrite earlier ones. */
const KEPT_COUNT_MAX = 16

export class Templates {
  readonly #byChannel = new Map<string, Map<string, unknown[]>>()
  #turn = 0

  keep(channel: string, message: unknown): void {
    const byType = this.#byChannel.get(channel) ?? new Map<string, unknown[]>()
    this.#byChannel.set(channel, byType)
    const { type } = (message ?? {}) as { type?: unknown }
    const name = typeof type === 'string' ? type : ''
    const kept = byType.get(name) ?? []
    byType.set(name, kept)
    kept[this.#turn++ % KEPT_COUNT_MAX] = message
  }

  /** Picks a message from a channel, with equal probability for each type. Returns `{}` if there is none. */
  draw(channel: string, rng: Rng): unknown {
    const kept = pick([...(this.#byChannel.get(channel)?.values() ?? [])], rng) ?? [{}]
    const messages = kept.filter((message) => message !== undefined)
    return pick(messages, rng)
  }

  /** Returns all messages kept for a channel. */
  of(channel: string): readonly unknown[] {
    const kept = [...(this.#byChannel.get(channel)?.values() ?? [])]
    return kept.flatMap((messages) => messages.filter((message) => message !== undefined))
  }
}
