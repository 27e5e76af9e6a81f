export { Notifier } from './notifier.ts'
export { relayReplySchema, relayRequestSchema, type AskReplica } from './relay.ts'
export { NoticeSender } from './sender.ts'
