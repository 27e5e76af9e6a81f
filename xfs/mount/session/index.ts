export { DaemonLink, isUnreadable, type LinkOptions, type Patience } from './daemon-link.ts'
export type { Inode, Name } from './inode-cache.ts'
export { RecentMap } from './recent-map.ts'
export { FIRST_ALIAS, idBeside, isInSnapshot, Session, writable, type SessionOptions, type View } from './session.ts'
