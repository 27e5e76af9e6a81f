import type { PlacementPolicy } from '../../../overlay/index.ts'
import { OWNER_ONLY_ATTRIBUTE } from '../jobspec/index.ts'

const DENIAL = "the node runs only its owner's jobs, because it cannot isolate others; `roost doctor` there says why"

/** Extends a policy to keep jobs and reservations away from the nodes that could not isolate them. */
export function withOwnerOnlyNodes(policy: PlacementPolicy): PlacementPolicy {
  // Members can share search results until the first such node appears.
  let hasSeenOne = false
  return {
    denial: (request) => policy.denial(request),
    denialOn(request, node) {
      const owner = node.attributes?.[OWNER_ONLY_ATTRIBUTE]
      hasSeenOne ||= owner !== undefined
      return owner === undefined || owner === request.member ? policy.denialOn(request, node) : DENIAL
    },
    classOf: (request) => policy.classOf(request) + (hasSeenOne ? request.member : ''),
    watch: (listener) => policy.watch(listener),
  }
}
