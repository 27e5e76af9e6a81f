import { isDeepStrictEqual } from 'node:util'
import { repeat } from '../../lib/common/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import type { BackEnd } from '../execution/index.ts'
import type { JobAgent } from '../protocol/index.ts'

/** How soon a new image is announced. Each check costs one stat call. */
const CHECK_INTERVAL_MS = 2_000

/**
 * Offers the job plugin's attributes, and renews the offer when those of the back end change. Discovery reads an offer
 * only when a query reaches this node, and a query for a new image would skip the node because of its old descriptor.
 * Returns a function that withdraws the offer.
 */
export function offerAttributes(
  { nodes, log }: Host,
  backEnd: Pick<BackEnd, 'attributes'>,
  read: () => Attributes,
): () => void {
  let withdraw = nodes.offer('aem', read)
  let announced: Attributes | undefined
  const timer = repeat(() => {
    try {
      const current = backEnd.attributes()
      if (isDeepStrictEqual(current, announced)) return
      announced = current
      withdraw()
      withdraw = nodes.offer('aem', read)
    } catch (error) {
      log.debug({ error }, 'failed to refresh the attributes of the back end')
    }
  }, CHECK_INTERVAL_MS)
  return () => {
    timer.stop()
    withdraw()
  }
}

/** Returns the attribute that tells placement when this machine's lending hours end, if they do. */
export function lendingHoursOf({ lending }: Pick<Host, 'lending'>): Attributes {
  const lentMs = lending?.lentMs ?? Infinity
  return lentMs === Infinity ? {} : { LentTime: Math.floor(lentMs / 1_000) }
}

/**
 * Returns the job plugin's dynamic attributes. A resource is free if it is neither allocated to a unit nor in use. Use is
 * reported by the batch system if there is one, and otherwise `measured` on this machine.
 *
 * Searches therefore prefer nodes whose memory is really free. A node's queue admits units by allocation alone, so a job
 * that requests all of a machine's memory still starts.
 */
export function offerOf(agent: JobAgent, launcher: BackEnd, measured: Attributes): Attributes {
  const allocated = agent.attributes()
  const given = launcher.attributes()
  const least = (name: string): number => Math.min(allocated[name]!, Number(given[name] ?? measured[name] ?? Infinity))
  const free = { FreeCores: least('FreeCores'), FreeMemory: least('FreeMemory') }
  return { ...allocated, ...given, ...free, ...(free.FreeCores > 0 && { WaitTime: 0 }) }
}
