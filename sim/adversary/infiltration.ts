import type { Descriptor } from '../../overlay/descriptor/index.ts'
import type { ProtocolHost } from '../../overlay/env/index.ts'
import { SAMPLING_DEFAULTS } from '../../overlay/sampling/index.ts'
import { Collusion, type AttackName } from './collusion.ts'
import { HostileHost } from './hostile-host.ts'

/** Decides by index which nodes are hostile: a fixed share of all nodes that ever join, but never the first. */
export class Infiltration {
  readonly #share: number
  readonly #collusion: Collusion
  /** A union-find forest of the honest nodes, joined along their seeds. The first node is the root of its tree. */
  readonly #parents: number[] = []

  constructor({ share, attack }: { readonly share: number; readonly attack: AttackName }) {
    this.#share = share
    this.#collusion = new Collusion({ attack, sampling: SAMPLING_DEFAULTS })
  }

  isAttacker(index: number): boolean {
    return Math.floor((index + 1) * this.#share) > Math.floor(index * this.#share)
  }

  /** Returns the host to mount a node's protocols on, wrapped if the node is an attacker. */
  hostOf(index: number, host: ProtocolHost): ProtocolHost {
    return this.isAttacker(index) ? new HostileHost(host, this.#collusion) : host
  }

  /** Records that a node was given the addresses of others from outside the grid. */
  noteSeeds(index: number, seeds: readonly number[]): void {
    if (this.isAttacker(index)) return
    for (const seed of seeds.filter((one) => !this.isAttacker(one))) {
      const roots = [this.#rootOf(index), this.#rootOf(seed)]
      this.#parents[Math.max(...roots)] = Math.min(...roots)
    }
  }

  /**
   * Returns whether every chain of seeds between an honest node and the rest leads through an attacker. No protocol can
   * connect such a node: it receives what it would if the attackers were the whole grid.
   */
  isCutOff(index: number): boolean {
    return !this.isAttacker(index) && this.#rootOf(index) !== 0
  }

  #rootOf(index: number): number {
    let root = index
    while ((this.#parents[root] ?? root) !== root) root = this.#parents[root]!
    return root
  }

  /** Reports a newly started node to the attackers. */
  learn(index: number, descriptor: Descriptor): void {
    if (this.isAttacker(index)) this.#collusion.learnAttacker(descriptor)
    else this.#collusion.learnVictim(descriptor)
  }
}
