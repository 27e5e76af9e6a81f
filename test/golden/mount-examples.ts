import type { PeerId } from '../../overlay/index.ts'
import { formerCommand, type FormerCommand } from '../../migrations/catalog/former-catalog.ts'
import {
  catalogQuery,
  catalogReply,
  mountCall,
  type CatalogQuery,
  type CatalogReply,
  type MountCall,
  type MountChange,
  type Stat,
} from '../../xfs/protocol/index.ts'

/** The messages of mounts. A mount outlives upgrades of its daemon, so its calls must keep parsing too. */
export function mountProtocols(peer: PeerId) {
  const said = { by: peer, atMs: 1 }
  const sender = { volume: 'home-000000000000', mount: 7 }
  const [place, file] = [
    { at: 1, path: 'a' },
    { at: 2, path: '', key: 9 },
  ]
  const [hash, key, attributes] = ['0'.repeat(64), new Uint8Array(32), { run: Uint8Array.of(55) }]
  const located = { stores: [peer], extents: [{ hash, bytes: 7, stores: [0] }] }
  const chunks = { ...located, pieces: [0], signatures: [[new Uint8Array(64)]], untilMs: 9 }
  const metadata = { mode: 0o644, uid: 1, gid: 2, modifiedMs: 3, accessedMs: 4 }
  const range = { from: 0, until: 5 }
  const stat: Stat = {
    ...metadata,
    inode: 2,
    linksCount: 1,
    sizeBytes: 7,
    changedMs: 3,
    version: 8,
    isForeign: true,
    key: 9,
  }
  const changes: MountChange[] = [
    { type: 'delegate' },
    { type: 'create', place, atMs: 1, mode: 0o120777, inode: 2, target: 'b', uid: 1, gid: 2, device: 3 },
    { type: 'link', from: file, to: place },
    { type: 'rename', from: place, to: place, isExclusive: true, keep: 2 },
    { type: 'remove', place, isDirectory: false, keep: 2 },
    { type: 'drop', inode: 2 },
    { type: 'set', place: file, atMs: 1, metadata },
    { type: 'set-attributes', place: file, given: attributes, gone: ['old'] },
    { type: 'draft', ...chunks },
    { type: 'abandon', map: 6 },
    {
      type: 'amend',
      place: file,
      atMs: 1,
      keptBytes: 0,
      sizeBytes: 7,
      map: 6,
      ifVersion: 5,
      handle: 4,
      metadata,
      ...chunks,
    },
    { type: 'lock', place: file, handle: 4, ...range, isExclusive: true, isMore: false },
    { type: 'renew-locks', inode: 2, handle: 4 },
    { type: 'unlock', inode: 2, handle: 4, ...range },
    { type: 'renew' },
    { type: 'undelegate', unusedFrom: 3 },
    { type: 'unmount' },
  ]
  const batch = { type: 'mount-batch', ...sender, sequence: 1, changes } as const
  const view = {
    type: 'mount-view',
    ...sender,
    tree: '/',
    place: file,
    aspect: { type: 'open', isRead: true, isWrite: false, keepsContents: true, name: place },
  } as const
  const protocol = <Message extends { readonly type: string }>(
    name: string,
    parse: (value: unknown, path: string) => Message,
    messages: Message[],
  ) => ({
    name,
    parse: (value: unknown) => parse(value, name),
    examples: Object.fromEntries(messages.map((message) => [message.type, message])),
  })
  return [
    protocol<FormerCommand>('catalog-3-mount-command', formerCommand, [
      { type: 'recall', ...said },
      { ...batch, ...said },
    ]),
    protocol<CatalogQuery>('catalog-3-mount-query', catalogQuery, [{ ...view, by: peer }]),
    protocol<CatalogReply>('catalog-3-mount-reply', catalogReply, [
      { type: 'mount-outcomes', serial: 9, outcomes: [2, 'EEXIST'], stats: [stat], isDelegated: true },
      {
        type: 'mount-view',
        serial: 9,
        stat,
        target: 'b',
        attributes,
        page: { entries: [{ name: 'a', stat }], isWhole: true, parent: 1 },
        contents: { map: 8, key, ...located },
        conflict: { ...range, isExclusive: true },
      },
    ]),
    protocol<MountCall>('mount-call-1', mountCall, [
      { type: 'describe' },
      { ...batch, changes: [] },
      view,
      { type: 'block', map: 8, key, block: 1 },
      { type: 'chunk', hash, stores: [peer] },
      { type: 'release', hashes: [hash] },
    ]),
  ]
}
