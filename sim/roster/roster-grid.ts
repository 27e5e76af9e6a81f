import {
  FOUNDER,
  possession,
  POSSESSION_CONTEXT,
  Roster,
  RosterGossip,
  rosterWire,
  toBase64url,
} from '../../overlay/index.ts'
import type { Act, Crypto, PeerId, RosterOptions, RosterSigner } from '../../overlay/index.ts'
import { Simulation } from '../engine/index.ts'

const FINGERPRINT = '0'.repeat(64)

export interface RosterGridOptions {
  readonly seed: number
  readonly nodesCount: number
  readonly lossShare: number
  /** The connections that each node opens: one along a ring, the others at random. */
  readonly dialsCount: number
  /** Replacements with planted bugs. */
  readonly createRoster?: (options: RosterOptions) => Roster
  readonly Gossip?: typeof RosterGossip
}

/**
 * Simulated nodes that gossip a roster, addressed by index. A node's key also serves as its user's key. Node 0 is the
 * founder, and the last two keys serve as the authority's key and the recovery key. Rosters survive a restart.
 */
export class RosterGrid {
  readonly simulation: Simulation
  readonly ids: readonly PeerId[]
  readonly rosters: Roster[] = []
  readonly #cryptos: Crypto[] = []

  private constructor({
    seed,
    nodesCount,
    lossShare,
    dialsCount,
    createRoster = (options) => new Roster(options),
    Gossip = RosterGossip,
  }: RosterGridOptions) {
    const simulation = (this.simulation = new Simulation({ seed, lossShare }))
    const ids = (this.ids = Array.from({ length: nodesCount }, () => simulation.drawId()))
    const neighbours = ids.map(() => new Set<PeerId>())
    for (const [index, id] of ids.entries())
      for (let dial = 0; dial < dialsCount; dial++) {
        const other = (index + 1 + (dial === 0 ? 0 : simulation.rng.below(nodesCount - 1))) % nodesCount
        neighbours[index]!.add(ids[other]!)
        neighbours[other]!.add(id)
      }
    for (const [index, id] of ids.entries())
      simulation.addNode({
        id,
        mount: (host) => {
          const crypto = (this.#cryptos[index] = host.runtime.crypto)
          const roster =
            this.rosters[index]?.copy() ?? createRoster({ authority: ids.at(-1)!, fingerprint: FINGERPRINT, crypto })
          this.rosters[index] = roster
          host.mount(rosterWire, new Gossip(roster, () => [...neighbours[index]!]), () => {})
        },
      })
  }

  static async start(options: RosterGridOptions): Promise<RosterGrid> {
    const grid = new RosterGrid(options)
    const { ids, simulation } = grid
    await simulation.run(0)
    await grid.append(
      0,
      { type: 'found', member: ids[0]!, name: 'user 0', node: ids[0]!, recovery: ids.at(-2)! },
      grid.signer(ids.length - 1),
    )
    return grid
  }

  get founder(): RosterSigner {
    return this.signer(0, FOUNDER)
  }

  signer(index: number, appointment?: string): RosterSigner {
    return { id: this.ids[index]!, crypto: this.#cryptos[index]!, appointment }
  }

  admissionOf(index: number): Act {
    const { id, crypto } = this.signer(index)
    const name = `user ${index}`
    const proof = toBase64url(crypto.sign(POSSESSION_CONTEXT, possession({ fingerprint: FINGERPRINT, node: id, name })))
    return { type: 'admit', node: id, user: { id, name, proof } }
  }

  /** Signs a statement on a node, and returns its id. */
  append(at: number, act: Act, signer: RosterSigner, wallMs = this.simulation.nowMs): Promise<string> {
    return this.simulation.runTask(async () => this.rosters[at]!.append(act, signer, wallMs), 1)
  }
}
