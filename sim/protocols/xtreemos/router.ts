import type { CallEnv, PeerId } from '../../../overlay/env/index.ts'
import { asRoostError } from '../../../overlay/error/index.ts'
import { type Address, addressOf } from '../confirmations.ts'
import { type FindRequest, type Found, type NodeContext, type Profile, REPLY_MS } from '../protocol.ts'
import { callWire } from '../wires.ts'
import type { CellSpace } from './cell-space.ts'
import type { Vicinity } from './vicinity.ts'

/** Asks a node to search the cell in which the sender has it: itself and its slots after `slot`. */
interface Subquery {
  /** Unique per sender. Repeating a subquery polls for its result. */
  readonly id: number
  readonly where: string
  readonly count: number
  readonly slot: number
  /** The Unix time at which to return whatever has been found. */
  readonly deadlineMs: number
}

interface Result {
  readonly matches: Address[]
}

type Reply = Result | 'working'

export const routingWire = callWire<Subquery, Reply>('/baseline/routing/1')

/** A node that is still searching says so after this long, so that its parent can tell a large cell from a failure. */
const KEEPALIVE_MS = 2_000
/** A neighbour is dropped after this many timeouts in a row. */
const TIMEOUT_COUNT_MAX = 2
/** A result is kept for as long as its parent may still poll for it. */
const RESULT_KEPT_MS = TIMEOUT_COUNT_MAX * (KEEPALIVE_MS + REPLY_MS)

/** Routes queries depth first. A node adds itself if it matches, then searches each overlapping slot in turn. */
export class Router {
  readonly #node: NodeContext
  readonly #space: CellSpace
  readonly #vicinity: Vicinity
  readonly #env: CallEnv<Subquery, Reply>
  /** Running and recent searches, by sender and id. */
  readonly #searches = new Map<string, Promise<Result>>()

  constructor(node: NodeContext, space: CellSpace, vicinity: Vicinity) {
    this.#node = node
    this.#space = space
    this.#vicinity = vicinity
    this.#env = node.host.serve(routingWire, { answer: (from, subquery) => this.#answer(from, subquery) })
  }

  async find({ where, count, timeoutMs }: FindRequest): Promise<Found> {
    const deadlineMs = Math.floor(this.#env.wallMs + timeoutMs)
    const { matches } = await this.#search({ id: 0, where, count, slot: -1, deadlineMs })
    // A machine that has moved to another cell can be reached twice.
    return { peers: [...new Set(matches.map(({ peer }) => peer))] }
  }

  #answer(from: PeerId, subquery: Subquery): Promise<Reply> {
    const key = `${from} ${subquery.id}`
    let search = this.#searches.get(key)
    if (search === undefined) {
      this.#searches.set(key, (search = this.#search(subquery)))
      const drop = (): boolean => this.#searches.delete(key)
      search.then(() => this.#env.sleep(RESULT_KEPT_MS)).then(drop, drop)
    }
    return Promise.race([search, this.#env.sleep(KEEPALIVE_MS).then((): Reply => 'working')])
  }

  async #search(query: Subquery): Promise<Result> {
    const { profile, matches } = this.#node
    const own = matches(query.where, profile.attributes) ? [addressOf(profile)] : []
    const result: Result = { matches: own }
    for (const { slot, neighbours } of this.#plan(query))
      while (neighbours.length > 0 && result.matches.length < query.count && this.#env.wallMs < query.deadlineMs) {
        const count = query.count - result.matches.length
        // The members of the smallest cell forward nothing, so they are asked together.
        const isOwnCell = slot === this.#space.ownSlot
        const asked = neighbours.splice(0, isOwnCell ? count : 1)
        const subquery = { ...query, id: this.#env.rng.next(), slot, count }
        const replies = await Promise.all(asked.map((neighbour) => this.#forward(neighbour, subquery)))
        const answers = replies.filter((reply) => reply !== undefined)
        for (const match of answers.flatMap((answer) => answer.matches)) result.matches.push(match)
        if (!isOwnCell && answers.length > 0) break
      }
    return result
  }

  /** Lists the slots to search, each with the neighbours to try. Neighbours that match, and their slots, come first. */
  #plan({ where, slot: after }: Subquery): { readonly slot: number; readonly neighbours: Profile[] }[] {
    const promising = []
    const others = []
    for (const slot of this.#vicinity.slots.filter((each) => each > after)) {
      const all = this.#vicinity.neighbours(slot)
      if (!this.#space.overlaps(where, all[0]!.attributes, slot)) continue
      const matching = all.filter(({ attributes }) => this.#node.matches(where, attributes))
      const neighbours = slot === this.#space.ownSlot ? matching : [...new Set([...matching, ...all])]
      if (matching.length > 0) promising.unshift({ slot, neighbours })
      else others.push({ slot, neighbours })
    }
    return [...promising, ...others]
  }

  /** Returns a neighbour's result, or undefined if it has failed. */
  async #forward(profile: Profile, subquery: Subquery): Promise<Result | undefined> {
    for (let timeoutCount = 0; timeoutCount < TIMEOUT_COUNT_MAX;)
      try {
        const reply = await this.#env.call(profile.peer, subquery, {
          timeoutMs: KEEPALIVE_MS + REPLY_MS,
          excludesHandshake: true,
        })
        if (reply !== 'working') return reply
        timeoutCount = 0
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'CALL_TIMEOUT') break
        timeoutCount++
      }
    this.#vicinity.forget({ profile, atMs: this.#env.wallMs })
    return undefined
  }
}
