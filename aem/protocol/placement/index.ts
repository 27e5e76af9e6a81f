export { NodeBlocklist, type Avoided } from './node-blocklist.ts'
export { PREEMPTS_ATTRIBUTE, whereOf, asksForLive, asksSensors } from './node-query.ts'
export { Placer } from './placer.ts'
export type { ReservedNodesPorts } from './reserved-nodes.ts'
