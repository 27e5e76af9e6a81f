import { formerCommand } from '../../migrations/catalog/former-catalog.ts'
import { catalogCommand, catalogQuery, catalogReply } from '../../xfs/protocol/index.ts'
import type { CatalogCommand, CatalogQuery, CatalogReply } from '../../xfs/protocol/index.ts'

/** The catalog's messages for reclaiming space, gaining copies and copying trees. */

const by = '12D3KooWGRUfUR2hCv2bGjBv8fbAaBsGXG8ojuyTvyJjjbqSJBHe'
const sender = { by, atMs: 1_795_000_000_000 }
const id = 'home-0123456789ab'
const place = { path: '/results' }
const goal = { copiesCount: 3, quorumCount: 2 }

const commands: CatalogCommand[] = [
  { type: 'purge', ...sender, id, keptMs: 300_000, trashKeptMs: 1 },
  { type: 'fence', ...sender, id },
  { type: 'abandon', ...sender, map: 7 },
  { type: 'set-goal', ...sender, goal },
  { type: 'grow', ...sender, copiesCount: 2 },
  { type: 'write', ...sender, place, mode: 0o644, sizeBytes: 0, stores: [], extents: [], fence: 9, modifiedMs: 1 },
]
const queries: CatalogQuery[] = [
  { type: 'uploading', prefixes: [2 ** 48 - 1] },
  { type: 'open-references', fence: 9 },
  { type: 'references', fence: 9, from: '', isAnyStore: false },
  { type: 'subtree', by, place, after: '' },
]
const replies: CatalogReply[] = [
  { type: 'fenced', fence: 9 },
  { type: 'references', prefixes: [1], next: '7/00000000' },
  { type: 'volume', id, owner: by, ...goal, goal, fence: 9, usedBytes: 0, inodesCount: 1 },
  {
    type: 'subtree',
    names: 'a/',
    numbers: new Uint8Array(72),
    owners: [by],
    extras: [{ at: 0, group: 'lab' }],
    nextDepth: 0,
  },
]

const trashCommands: CatalogCommand[] = [
  { type: 'remove', ...sender, place, isDirectory: false, remover: 77 },
  { type: 'purge-trash', ...sender, place, ids: [12] },
  { type: 'release-trash', ...sender, id, ids: [12], keepsLast: true },
]
const trashQueries: CatalogQuery[] = [{ type: 'uses', from: '' }]
const trashReplies: CatalogReply[] = [
  {
    type: 'uses',
    id,
    uses: [{ use: 'trash', entry: { id: 12, ageMs: 5 }, prefixes: [1], sizes: [9] }],
    next: '7/00000000',
  },
]

const mergeCommands: CatalogCommand[] = [
  { type: 'begin-merge', ...sender },
  {
    type: 'merge',
    ...sender,
    directory: 1,
    changes: [
      { place, seen: { inode: 2, version: 7, changedMs: 5 }, action: { type: 'write', map: 9, sizeBytes: 3 } },
      { place, action: { type: 'create', kind: 'directory', sizeBytes: 0, access: { mode: 0o700, owner: by } } },
    ],
  },
]

const mergedEnd = { lastIndex: 40, lastTerm: 3 }
const mergedCommands: CatalogCommand[] = [{ type: 'end-merge', ...sender, source: 'volume.home', ...mergedEnd }]
const mergedQueries: CatalogQuery[] = [{ type: 'merged', source: 'volume.home' }]
const mergedReplies: CatalogReply[] = [{ type: 'merged', ends: [mergedEnd] }]

const conflict = { kind: 'changed', machine: 'laptop', atMs: 5 } as const
const conflictCommands: CatalogCommand[] = [
  { type: 'add-conflict', ...conflict, by, place: { path: '/a' }, copy: 'a.conflict-laptop', author: by },
  { type: 'resolve-conflict', ...sender, id: '1-0a1b2c3d', keep: 'other' },
]
const conflictQueries: CatalogQuery[] = [
  { type: 'conflicts', by, from: '' },
  { type: 'conflict-count', member: by },
  { type: 'locate', by, inode: 2, knownPath: '/a' },
]
const current = { path: '/a', type: 'file', sizeBytes: 3, modifiedMs: 4, author: by } as const
const conflictReplies: CatalogReply[] = [
  { type: 'conflicts', conflicts: [{ ...conflict, id: '1-0a1b2c3d', path: '/a', members: [by], current }] },
  { type: 'conflict-count', count: 1 },
  { type: 'location', exists: true, path: '/b' },
]

export const storageProtocols = (
  [
    ['3-storage-command', formerCommand, commands],
    ['3-storage-query', catalogQuery, queries],
    ['3-storage-reply', catalogReply, replies],
    ['8-conflict-command', catalogCommand, conflictCommands],
    ['8-conflict-query', catalogQuery, conflictQueries],
    ['8-conflict-reply', catalogReply, conflictReplies],
    ['6-merge-command', catalogCommand, mergeCommands],
    ['6-merged-command', catalogCommand, mergedCommands],
    ['6-merged-query', catalogQuery, mergedQueries],
    ['6-merged-reply', catalogReply, mergedReplies],
    ['6-trash-command', catalogCommand, trashCommands],
    ['6-trash-query', catalogQuery, trashQueries],
    ['6-trash-reply', catalogReply, trashReplies],
  ] as const
).map(([kind, parse, messages]) => ({
  name: `catalog-${kind}`,
  parse: (value: unknown) => parse(value, kind),
  examples: Object.fromEntries(messages.map((message) => [message.type, message])),
}))
