import { keyOf, type Descriptor } from '../../overlay/descriptor/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import type { Entries, SamplingMessage } from '../../overlay/sampling/index.ts'
import type { Collusion } from './collusion.ts'
import type { Tampering, TamperingEnv } from './hostile-host.ts'

/** Implements the `SAMPLING_ATTACKS` on top of the honest sampling protocol. */
export class SamplingAttack implements Tampering<SamplingMessage> {
  readonly #collusion: Collusion
  #round = 0

  constructor(collusion: Collusion) {
    this.#collusion = collusion
  }

  onSend(_to: PeerId, message: SamplingMessage, env: TamperingEnv<SamplingMessage>): SamplingMessage | undefined {
    if (message.type === 'shuffle-reply' && this.#collusion.attack === 'swallow') return undefined
    return { type: message.type, round: message.round, ...this.#entries(env) }
  }

  onCycle(env: TamperingEnv<SamplingMessage>): void {
    if (this.#collusion.attack === 'answer') return
    const victim = this.#collusion.drawVictim(env.rng)
    // The honest protocol never started these rounds, so it ignores the replies.
    if (victim !== undefined)
      env.send(victim.peer, { type: 'shuffle', round: FIRST_ROUND + this.#round++, ...this.#entries(env) })
  }

  #entries(env: TamperingEnv<SamplingMessage>): Entries {
    return fresh(this.#collusion.drawEntries(this.#collusion.sampling.shuffleSize, env.rng))
  }
}

export function fresh(descriptors: readonly Descriptor[]): Entries {
  return { descriptors, marks: descriptors.flatMap((descriptor) => [keyOf(descriptor), 0]) }
}

const FIRST_ROUND = 1_000_000_000
