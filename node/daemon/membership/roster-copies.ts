import { setTimeout as sleep } from 'node:timers/promises'
import { rosterAckWire, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { Network } from '../../net/index.ts'
import type { Vo } from '../../vo/index.ts'

/** How long a node waits for a statement that it is asked about, and how often it looks. */
const ARRIVAL_MS = 2_000
const POLL_MS = 50
/** How long a silent node can delay a command. */
const ANSWER_MS = 5_000

/** Confirms that other nodes have stored a change, so that this machine may vanish as soon as the command returns. */
export class RosterCopies {
  readonly #vo: Pick<Vo, 'roster'>
  readonly #env: CallEnv<{ readonly id: string }, { readonly isStored: boolean }>

  constructor(vo: Pick<Vo, 'roster' | 'rosterFile'>, network: Pick<Network, 'serve'>) {
    this.#vo = vo
    this.#env = network.serve(rosterAckWire, {
      answer: async (_from, { id }) => {
        for (let ms = 0; ms < ARRIVAL_MS && !vo.roster.has(id); ms += POLL_MS)
          await sleep(POLL_MS, null, { ref: false })
        const isStored = vo.roster.has(id)
        await vo.rosterFile.save()
        return { isStored }
      },
    })
  }

  /** Returns how many of these peers have stored a statement. Default: the newest one. Never rejects. */
  async confirm(peers: readonly PeerId[], id: string = this.#vo.roster.entries.at(-1)?.id ?? ''): Promise<number> {
    const replies = await Promise.allSettled(
      peers.map((peer) => this.#env.call(peer, { id }, { timeoutMs: ANSWER_MS })),
    )
    return replies.filter((reply) => reply.status === 'fulfilled' && reply.value.isStored).length
  }
}
