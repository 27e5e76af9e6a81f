/**
 * The round trips before a daemon can send to a new peer: TCP, two for encryption, two for admission, and one to open
 * the stream.
 */
export const HANDSHAKE_ROUND_TRIPS = 6

/** Tracks which pairs of nodes are connected. A connection lasts until one of its nodes goes down. */
export class Connections {
  /** When each connection is ready, in ticks, by both node indexes in either order. */
  readonly #readyAt: (Map<number, number> | undefined)[] = []
  readonly #travelTicks: (from: number, to: number) => number

  constructor(travelTicks: (from: number, to: number) => number) {
    this.#travelTicks = travelTicks
  }

  /** Returns how long a message must wait for its connection, and starts a handshake if there is none. */
  waitTicks(from: number, to: number, nowTicks: number): number {
    let readyAt = this.#readyAt[from]?.get(to)
    if (readyAt === undefined) {
      readyAt = nowTicks
      for (let trip = 0; trip < HANDSHAKE_ROUND_TRIPS; trip++)
        readyAt += this.#travelTicks(from, to) + this.#travelTicks(to, from)
      this.#of(from).set(to, readyAt)
      this.#of(to).set(from, readyAt)
    }
    return Math.max(0, readyAt - nowTicks)
  }

  peersOf(index: number): number[] {
    return [...this.#of(index).keys()]
  }

  /** Connects two nodes without a handshake. */
  open(one: number, other: number): void {
    this.#of(one).set(other, 0)
    this.#of(other).set(one, 0)
  }

  closeAll(index: number): void {
    for (const peer of this.#of(index).keys()) this.#of(peer).delete(index)
    this.#readyAt[index] = undefined
  }

  #of(index: number): Map<number, number> {
    return (this.#readyAt[index] ??= new Map())
  }
}
