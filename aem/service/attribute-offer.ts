import { isDeepStrictEqual } from 'node:util'
import type { Host } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import type { BackEnd } from '../execution/index.ts'

/** How soon a new image is announced. Each check costs one stat call. */
const CHECK_INTERVAL_MS = 2_000

/**
 * Offers the job plugin's attributes, and renews the offer when those of the back end change. Discovery reads an offer
 * only when a query reaches this node, and a query for a new image would skip the node because of its old descriptor.
 * Returns a function that withdraws the offer.
 */
export function offerAttributes({ nodes, log }: Host, backEnd: BackEnd, read: () => Attributes): () => void {
  let withdraw = nodes.offer('aem', read)
  let announced: Attributes | undefined
  const timer = setInterval(() => {
    try {
      const current = backEnd.attributes()
      if (isDeepStrictEqual(current, announced)) return
      announced = current
      withdraw()
      withdraw = nodes.offer('aem', read)
    } catch (error) {
      log.debug({ error }, 'failed to refresh the attributes of the back end')
    }
  }, CHECK_INTERVAL_MS).unref()
  return () => {
    clearInterval(timer)
    withdraw()
  }
}
