import type { PeerId } from '../../../overlay/index.ts'
import { HOLDERS_COUNT_MAX, type Mandate, type UnitOrder } from '../model/index.ts'
import { isStopping, type JobWorld } from '../ports/index.ts'

/** Somebody says that he controls the jobs of this home; rejects where that is not so. */
export type Governed = (
  from: PeerId,
  home: PeerId,
  right: { readonly epoch: number; readonly mandate?: Mandate },
) => Promise<void>

/** What a node has heard of controllers, and how it hears more. */
export interface Obedience {
  /** Who controls the jobs of a home, as far as this node knows at the moment. */
  controllerOf(home: PeerId): PeerId
  readonly governed: Governed
}

/** Nodes that are asked in one search: those that a unit was told of, and as many as they can name. */
const ASKED_COUNT_MAX = 3 * HOLDERS_COUNT_MAX

/**
 * Asks everybody who may control a unit's job by now; whoever does is obeyed from then on. The board may have other members than when the unit was placed, or
 * have been made later: who keeps it names them.
 */
export async function seekController(
  world: JobWorld,
  { controller: home, holders = [] }: Pick<UnitOrder, 'controller' | 'holders'>,
  obedience: Obedience,
): Promise<void> {
  const asked = new Set([home, ...holders, obedience.controllerOf(home)])
  for (const holder of asked)
    try {
      const reply = await world.ask(holder, { type: 'who-controls', home })
      if (reply.type === 'controls') return await obedience.governed(holder, home, reply)
      if (reply.type === 'holders')
        for (const other of reply.holders) if (asked.size < ASKED_COUNT_MAX) asked.add(other)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
}
