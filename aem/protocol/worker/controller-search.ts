import { sample, type PeerId } from '../../../overlay/index.ts'
import { hasJobPlugin } from '../jobspec/index.ts'
import { REPLICAS_COUNT_MAX, type Delegation, type UnitOrder } from '../model/index.ts'
import { isStopping, type JobContext, type NodesPort } from '../ports/index.ts'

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
  readonly nodes: Pick<NodesPort, 'list'>
}

/** The maximum number of nodes asked in one search: the replicas in the unit's order, plus those that they name. */
const ASKED_COUNT_MAX = 3 * REPLICAS_COUNT_MAX
/** How many other nodes a search asks at random. More would find the log sooner, but each failed renewal pays for them. */
const STRANGERS_COUNT = 4

/**
 * Finds and registers the current controller of a unit's job. The job log group may have changed, or been created,
 * since the unit was placed, so the search also follows referrals from replicas. All of them may have been replaced while
 * the origin is away, so it finally tries a few other nodes.
 */
export async function discoverController(
  context: JobContext,
  { controller: origin, holders: replicas = [] }: Pick<UnitOrder, 'controller' | 'holders'>,
  lookup: ControllerLookup,
): Promise<void> {
  const asked = new Set<PeerId>()
  const askAll = async (nodes: Set<PeerId>): Promise<boolean> => {
    for (const node of nodes) {
      if (asked.has(node)) continue
      asked.add(node)
      try {
        const reply = await context.ask(node, { type: 'who-controls', home: origin })
        if (reply.type === 'controls') return await lookup.registerController(node, origin, reply).then(() => true)
        if (reply.type === 'holders')
          for (const other of reply.holders) if (nodes.size < ASKED_COUNT_MAX) nodes.add(other)
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
      }
    }
    return false
  }
  if ((await askAll(new Set([origin, ...replicas, lookup.controllerOf(origin)]))) || replicas.length === 0) return
  const strangers = (lookup.nodes.list?.() ?? []).flatMap(({ id, state, attributes }) =>
    state === 'alive' && hasJobPlugin(attributes) && !asked.has(id) ? id : [],
  )
  if (strangers.length > 0) await askAll(new Set(sample(strangers, STRANGERS_COUNT, context.runtime.rng)))
}
