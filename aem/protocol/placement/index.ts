export { BadNodes, type Avoided } from './node-blocklist.ts'
export { PREEMPTS_ATTRIBUTE } from './node-query.ts'
export { Placer, whereOf } from './placer.ts'
export type { ReservedNodesPorts } from './reserved-nodes.ts'
