import type { PlacementPolicy } from '../../../overlay/index.ts'
import { OWNER_ONLY_ATTRIBUTE } from '../jobspec/index.ts'

const DENIAL = "the node runs only its owner's jobs, because it cannot isolate others; `roost doctor` there says why"
/** The values that roost sets. Any other is a label from before the attribute was built in. */
const OWNER = /^(12D3Koo\w+|nobody)$/

/** Extends a policy to keep jobs and reservations away from the nodes that could not isolate them, or are paused for them. */
export function withOwnerOnlyNodes(policy: PlacementPolicy): PlacementPolicy {
  // Members can share search results until the first such node appears.
  let hasSeenOne = false
  return {
    denial: (request) => policy.denial(request),
    denialOn(request, node) {
      const owner = node.attributes?.[OWNER_ONLY_ATTRIBUTE]
      const isOwnerOnly = typeof owner === 'string' && OWNER.test(owner)
      hasSeenOne ||= isOwnerOnly
      if (!isOwnerOnly || owner === request.member) return policy.denialOn(request, node)
      const pause = node.attributes?.['PausedForOthers']
      return typeof pause === 'string' ? pause : DENIAL
    },
    classOf: (request) => policy.classOf(request) + (hasSeenOne ? request.member : ''),
    watch: (listener) => policy.watch(listener),
  }
}
