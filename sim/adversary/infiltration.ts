import type { Descriptor } from '../../overlay/descriptor/index.ts'
import type { ProtocolHost } from '../../overlay/env/index.ts'
import { SAMPLING_DEFAULTS } from '../../overlay/sampling/index.ts'
import { Collusion, type AttackName } from './collusion.ts'
import { HostileHost } from './hostile-host.ts'

/** Decides by index which nodes are hostile: a fixed share of all nodes that ever join, but never the first. */
export class Infiltration {
  readonly #share: number
  readonly #collusion: Collusion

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

  /** Reports a newly started node to the attackers. */
  learn(index: number, descriptor: Descriptor): void {
    if (this.isAttacker(index)) this.#collusion.learnAttacker(descriptor)
    else this.#collusion.learnVictim(descriptor)
  }
}
