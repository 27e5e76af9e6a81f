import type { PeerId } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX, type Delegation, type UnitOrder } from '../model/index.ts'
import { isStopping, type JobContext } from '../ports/index.ts'

/** Registers a node's claim to control an origin's jobs. Rejects if the claim is invalid. */
export type RegisterController = (
  from: PeerId,
  origin: PeerId,
  right: { readonly epoch: number; readonly mandate?: Delegation },
) => Promise<void>

/** Reads and updates the controller registry. */
export interface ControllerLookup {
  /** Returns the last known controller of an origin's jobs. */
  controllerOf(origin: PeerId): PeerId
  readonly registerController: RegisterController
}

/** The maximum number of nodes asked in one search: the replicas in the unit's order, plus those that they name. */
const ASKED_COUNT_MAX = 3 * REPLICAS_COUNT_MAX

/**
 * Finds and registers the current controller of a unit's job. The job log group may have changed, or been created,
 * since the unit was placed, so the search also follows referrals from replicas.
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
