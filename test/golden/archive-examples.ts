import { catalogCommand, catalogQuery, catalogReply } from '../../xfs/protocol/index.ts'

/** The catalog's messages for archive storage. */

const by = '12D3KooWGRUfUR2hCv2bGjBv8fbAaBsGXG8ojuyTvyJjjbqSJBHe'
const sender = { by, atMs: 1_795_000_000_000 }
const place = { path: '/2025' }
const contents = { map: 7, key: new Uint8Array(32) }
const inBundle = { bundle: 'home-0123456789ab-20261118T110640000Z-0123abcd.tar', offset: 1_536, sha256: 'a'.repeat(64) }
const copy = { ...inBundle, archive: 'tape', node: by, isFreed: true }
const located = { stores: [by], extents: [{ hash: 'b'.repeat(64), bytes: 5, stores: [0] }] }
const file = { path: '/2025/a', inode: 3, type: 'file', mode: 0o644, sizeBytes: 5, modifiedMs: 1 }

const commands = [
  { type: 'archive', ...sender, place, archive: 'tape', frees: true, files: [{ inode: 3, map: 7, ...inBundle }] },
  { type: 'unarchive', ...sender, chunks: [{ map: 7, index: 0 }], ...located, finished: [7] },
]
const queries = [
  { type: 'archive-list', by, place, after: '', isFreedOnly: true },
  { type: 'archive-block', ...contents, block: 0 },
]
const replies = [
  { type: 'archive-list', entries: [{ ...file, isOwned: true, isClosed: false, contents, copy }], next: 'a' },
  { type: 'archive-block', ...located, copy },
  { type: 'archived', outcomes: ['done', 'pinned'] },
]

const byType = (messages: readonly { type: string }[]) => Object.fromEntries(messages.map((one) => [one.type, one]))

export const archiveProtocols = [
  {
    name: 'catalog-6-archive-command',
    parse: (value: unknown) => catalogCommand(value, 'command'),
    examples: byType(commands),
  },
  {
    name: 'catalog-6-archive-query',
    parse: (value: unknown) => catalogQuery(value, 'query'),
    examples: byType(queries),
  },
  {
    name: 'catalog-6-archive-reply',
    parse: (value: unknown) => catalogReply(value, 'reply'),
    examples: byType(replies),
  },
]
