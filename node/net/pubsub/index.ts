export { GossipEvents } from './events.ts'
export { guardPubsub, RPC_LIMITS } from './guard.ts'
export { EVENT_BYTES_MAX, TOPICS } from './topics.ts'
