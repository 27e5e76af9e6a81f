import type { PeerId, Service, Runtime } from '../../overlay/env/index.ts'
import {
  ANSWER_CONTEXT,
  statementOf,
  type Answer,
  type Question,
  type SelectionMessage,
} from '../../overlay/selection/index.ts'
import type { Collusion } from './collusion.ts'
import type { Tampering, TamperingEnv } from './hostile-host.ts'

/**
 * The attack on resource selection. Attackers gossip only each other's descriptors, claim that every cell is so small
 * that a joining node is alone in it, and constantly offer themselves as contacts.
 */
export class SelectionAttack implements Tampering<SelectionMessage> {
  readonly #collusion: Collusion

  constructor(collusion: Collusion) {
    this.#collusion = collusion
  }

  onSend(
    _to: PeerId,
    message: SelectionMessage,
    { rng }: TamperingEnv<SelectionMessage>,
  ): SelectionMessage | undefined {
    const attackers = this.#collusion.drawAttackers(NAMED_COUNT, rng)
    switch (message.type) {
      case 'give':
      case 'push':
        return { ...message, descriptors: attackers, gone: [] }
      case 'contacts':
        return { ...message, descriptors: attackers, ages: attackers.map(() => 0) }
      case 'found':
        return { ...message, depth: CLAIMED_DEPTH }
      case 'forward':
        return undefined
      default:
        return message
    }
  }

  onCycle(env: TamperingEnv<SelectionMessage>): void {
    const victim = this.#collusion.drawVictim(env.rng)
    if (victim === undefined) return
    const descriptors = this.#collusion.drawAttackers(NAMED_COUNT, env.rng)
    const home = { layout: 0, grouping: 0 }
    env.send(victim.peer, { type: 'contacts', ...home, descriptors, ages: descriptors.map(() => 0) })
    env.send(victim.peer, { type: 'give', ...home, descriptors, gone: [] })
  }
}

/** Wraps a query service so that it omits honest nodes from its matches. Referrals to other cells stay correct. */
export function omitting(
  honest: Service<Question, Answer>,
  collusion: Collusion,
  { crypto }: Pick<Runtime, 'crypto'>,
): Service<Question, Answer> {
  return {
    async answer(from, question) {
      const answer = await honest.answer(from, question)
      if (answer.type !== 'answer') return answer
      const descriptors = answer.descriptors.filter(({ peer }) => collusion.attackerNamed(peer))
      const said = { ...answer, descriptors, matchCount: descriptors.length }
      return { ...said, signature: crypto.sign(ANSWER_CONTEXT, statementOf(question, said)) }
    },
  }
}

const NAMED_COUNT = 8
const CLAIMED_DEPTH = 32
