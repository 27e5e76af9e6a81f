import type { PeerId } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX, type Delegation, type UnitOrder } from '../model/index.ts'
import { isStopping, type JobContext } from '../ports/index.ts'

/** Somebody says that he controls the jobs of this home; rejects where that is not so. */
export type RegisterController = (
  from: PeerId,
  origin: PeerId,
  right: { readonly epoch: number; readonly mandate?: Delegation },
) => Promise<void>

/** What a node has heard of controllers, and how it hears more. */
export interface ControllerLookup {
  /** Who controls the jobs of a home, as far as this node knows at the moment. */
  controllerOf(origin: PeerId): PeerId
  readonly registerController: RegisterController
}

/** Nodes that are asked in one search: those that a unit was told of, and as many as they can name. */
const ASKED_COUNT_MAX = 3 * REPLICAS_COUNT_MAX

/**
 * Asks everybody who may control a unit's job by now; whoever does is obeyed from then on. The board may have other members than when the unit was placed, or
 * have been made later: who keeps it names them.
 */
export async function discoverController(
  context: JobContext,
  { controller: origin, holders: replicas = [] }: Pick<UnitOrder, 'controller' | 'holders'>,
  lookup: ControllerLookup,
): Promise<void> {
  const asked = new Set([origin, ...replicas, lookup.controllerOf(origin)])
  for (const replica of asked)
    try {
      const reply = await context.ask(replica, { type: 'who-controls', home: origin })
      if (reply.type === 'controls') return await lookup.registerController(replica, origin, reply)
      if (reply.type === 'holders')
        for (const other of reply.holders) if (asked.size < ASKED_COUNT_MAX) asked.add(other)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
}
