import { afterEach, describe, expect, test, vi } from 'vitest'
import { Abort } from '../../../overlay/index.ts'
import { ReplicaCore } from '../../../overlay/replica/raft/core.ts'
import { Election } from '../../../overlay/replica/raft/election.ts'
import { GroupClient, SortedTable } from '../../../overlay/replica/index.ts'
import { Leader } from '../../../overlay/replica/raft/leader.ts'
import { Sessions } from '../../../overlay/replica/state/sessions.ts'
import { SimulatedCrypto } from '../../../sim/engine/crypto.ts'
import { Neighbours } from '../../../sim/files/neighbours.ts'
import { ObjectDisk } from '../../../sim/files/object-disk.ts'
import { play, type Report } from '../../../sim/play.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import {
  Catalog,
  Copies,
  FileHandles,
  FileReader,
  FileWriter,
  DRAINING_ATTRIBUTE,
  Repair,
  VolumeSession,
} from '../../../xfs/protocol/index.ts'
import { FileMaps } from '../../../xfs/protocol/catalog/file-maps.ts'
import { Pins } from '../../../xfs/protocol/catalog/pins.ts'
import { Quota } from '../../../xfs/protocol/catalog/quota.ts'
import { ReferenceScans } from '../../../xfs/protocol/catalog/reference-scans.ts'
import { Tree } from '../../../xfs/protocol/catalog/tree.ts'
import { searchSeeds } from '../../support/planted-bugs.ts'
import { SLOW } from '../../support/long-test.ts'

afterEach(() => vi.restoreAllMocks())

async function run(seed: number, given = {}): Promise<Report> {
  const scenario = SCENARIOS.get('files')!
  const short = { cycles: '4', ...given }
  return play(scenario, { nodesCount: 6, seed, codecMode: 'plain', given: short, progress: () => {} })
}

test('reads see earlier writes under all injected faults', async () => {
  const figures = (await run(1)).sections['files']!
  expect(figures['answered']).toBeGreaterThan(0.5 * (figures['operations'] as number))
})

/** Replaces a method with a buggy version, which receives the original. */
function plant<Owner extends object>(
  owner: Owner,
  method: keyof Owner & string,
  planted: (self: any, given: any[], original: (...given: any[]) => any) => unknown,
): void {
  const original = (owner as any)[method]
  vi.spyOn(owner as any, method).mockImplementation(function (this: unknown, ...given: any[]) {
    return planted(this, given, (...others) => original.apply(this, others))
  })
}

/** Overrides methods of every object store. */
function plantInStores(change: (disk: ObjectDisk) => object): void {
  plant(ObjectDisk.prototype, 'open', (disk, [machine], original) => Object.assign(original(machine), change(disk)))
}

const READ = 'opening a file shows the last write'

/** The first seed catches most bugs. Some violate a different invariant first and need more seeds. */
const SEEDS_COUNT_MAX = 32

/** Planted bugs, each with the invariant that must catch it. */
const FAULTS: readonly (readonly [fault: string, broken: string, plant: () => void])[] = [
  [
    'a store acknowledges an object without writing it',
    'acknowledged writes reach the write quorum',
    () => plantInStores(() => ({ put: async () => {} })),
  ],
  [
    'an encrypted volume is written as plaintext',
    'stores never receive plaintext of an encrypted volume',
    () => {
      const asItIs = (bytes: Uint8Array): Uint8Array => bytes
      plant(VolumeSession.prototype, 'cipher', async () => ({ isPlain: true, encrypt: asItIs, decrypt: asItIs }))
    },
  ],
  [
    'a catalog serves stale cached entries',
    // The objects of the stale entries are eventually garbage-collected.
    'written files stay readable',
    () => {
      const first = new Map<string, unknown>()
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], original) => {
        if (query.type !== 'open') return original(query, peer)
        const reply = first.get(query.place.path) ?? original(query, peer)
        first.set(query.place.path, reply)
        return reply
      })
    },
  ],
  [
    'a read returns corrupt bytes',
    READ,
    () =>
      plant(FileReader.prototype, 'open', async (_reader, given, original) => {
        const file = await original(...given)
        const read = async function* (...part: unknown[]): AsyncGenerator<Uint8Array, void> {
          for await (const bytes of file.read(...part)) yield bytes.map((byte: number) => byte ^ 1)
        }
        return { ...file, read }
      }),
  ],
  [
    'a partial write ignores concurrent changes',
    READ,
    () =>
      plant(Catalog.prototype, 'apply', (catalog, [command, context], original) => {
        if (command.type !== 'amend') return original(command, context)
        const { inode } = catalog.tree.find(command.place, 0)
        const ifVersion = inode === undefined ? 0 : catalog.tree.inode(inode).version
        return original({ ...command, ifVersion }, context)
      }),
  ],
  [
    'a write is applied in several steps',
    READ,
    () =>
      plant(FileHandles.prototype, 'write', async (handles, [volume, { path, from }, body, options], original) => {
        let at = from
        for await (const bytes of body) {
          await original(volume, { path, from: at }, [bytes], options)
          at += bytes.length
        }
        return handles
      }),
  ],
  [
    'a strict volume buffers writes',
    'writes to a strict volume are visible at once',
    () =>
      plant(FileHandles.prototype, 'open', (_handles, [volume, path, options], original) =>
        original(volume, path, { ...options, isWriteThrough: false }),
      ),
  ],
  [
    'every candidate wins its election',
    'a term has one leader',
    () => vi.spyOn(Election.prototype, 'isWon', 'get').mockReturnValue(true),
  ],
  [
    'a leader stays in office and commits without a quorum',
    'all replicas apply the same log',
    () => {
      plant(Leader.prototype, 'heartbeat', (_leadership, given, original) => original(...given) || true)
      plant(ReplicaCore.prototype, 'append', (core, given, original) => {
        const entry = original(...given)
        // Commit only after the proposer has started waiting.
        if (entry.type === 'command') queueMicrotask(() => core.commit(entry.index))
        return entry
      })
    },
  ],
  ['a directory may be moved into itself', 'is its own ancestor', () => plant(Tree.prototype, 'isWithin', () => false)],
  [
    'a file is moved in two steps',
    READ,
    () =>
      plant(VolumeSession.prototype, 'execute', async (_volume, [type, command], original) => {
        if (command.type !== 'rename') return original(type, command)
        const copied = await original(type, { ...command, type: 'copy' })
        await original('done', { type: 'remove', place: command.from, isDirectory: false })
        return copied
      }),
  ],
  ['retried commands are not deduplicated', READ, () => plant(Sessions.prototype, 'recall', () => undefined)],
  [
    'a moved file keeps its old name',
    'the directory tree is well formed',
    () => plant(Tree.prototype, 'detach', () => undefined),
  ],
  [
    'a command is applied twice',
    READ,
    () =>
      plant(Catalog.prototype, 'apply', (_catalog, given, original) => {
        if (given[0].type === 'rename') original(...given)
        return original(...given)
      }),
  ],
  [
    'signatures are not verified',
    'stores reject unauthorised writes',
    () => plant(SimulatedCrypto.prototype, 'verify', () => true),
  ],
  [
    'any node may sign capabilities',
    'that its holder has signed',
    () => {
      const askers = new Map<unknown, Set<string>>()
      plant(Catalog.prototype, 'read', (catalog, [query, peer], original) => {
        askers.set(catalog, (askers.get(catalog) ?? new Set<string>()).add(peer))
        const reply = original(query, peer)
        return query.type === 'signers' ? { ...reply, signers: [...askers.get(catalog)!] } : reply
      })
    },
  ],
  [
    'former catalog replicas may still sign',
    'which is not a catalog replica',
    () => {
      const ever = new Map<string, Set<string>>()
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], original) => {
        const reply = original(query, peer)
        if (query.type !== 'signers') return reply
        ever.set(reply.id, new Set([...(ever.get(reply.id) ?? []), ...reply.signers]))
        return { ...reply, signers: [...ever.get(reply.id)!] }
      })
    },
  ],
  [
    'stores miss a new epoch',
    'that was revoked',
    () =>
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], original) => {
        const reply = original(query, peer)
        if (query.type === 'signers') delete reply.epoch
        return reply
      }),
  ],
  [
    'hard links are not counted',
    'has a link count that differs from its names',
    () =>
      plant(Tree.prototype, 'setInode', (_tree, [number, inode], original) =>
        original(number, inode.type === 'file' ? { ...inode, linksCount: 1 } : inode),
      ),
  ],
  [
    'a store acknowledges an existing object without verifying it',
    'the last intact replica is never dropped',
    () =>
      plant(ObjectDisk.prototype, 'open', (_disk, [machine], original) => {
        const store = original(machine)
        return {
          ...store,
          put: async (name: unknown, bytes: unknown) => (await store.has(name)) || store.put(name, bytes),
        }
      }),
  ],
  ['replicas are never trimmed', 'surplus replicas are removed', () => plant(Copies.prototype, 'trim', async () => {})],
  ['pinned files are trimmed', 'lost a copy', () => plant(Pins.prototype, 'isOnMap', () => false)],
  [
    'a draining store goes unnoticed',
    'lost replicas are repaired',
    () =>
      plant(Neighbours.prototype, 'find', (_nodes, [query, options], original) =>
        original(query.where === DRAINING_ATTRIBUTE ? { where: 'false' } : query, options),
      ),
  ],
  [
    'the catalog reports no referenced objects to a store',
    'referenced objects are never collected',
    () =>
      plant(Catalog.prototype, 'read', (_catalog, given, original) =>
        given[0].type === 'held' ? { type: 'held', hashes: [] } : original(...given),
      ),
  ],
  [
    'the catalog accepts receipts from before a fence',
    'collected objects are never registered',
    () =>
      plant(Catalog.prototype, 'apply', (catalog, [command, context], original) =>
        original('extents' in command ? { ...command, fence: catalog.volume.fence } : command, context),
      ),
  ],
  [
    'a full store is not told about uploads',
    'reclaiming space spares writes in progress',
    () => plant(ReferenceScans.prototype, 'noteUploads', () => {}),
  ],
  [
    'a full store is not told about the data of snapshots',
    'referenced objects are never collected',
    () =>
      plant(Catalog.prototype, 'read', ({ rows }, given, original) => {
        if (given[0].type !== 'references') return original(...given)
        const { blocks } = rows
        rows.blocks = blocks.clone()
        for (const [, map] of rows.kept.entriesFrom('')) rows.blocks.delete(`${map}/00000000`)
        try {
          return original(...given)
        } finally {
          rows.blocks = blocks
        }
      }),
  ],
  [
    'a pin ends a second early',
    'pinned files are protected',
    () => plant(Pins.prototype, 'of', (_pins, [inode, atMs], original) => original(inode, atMs + 1_000)),
  ],
  [
    "other users' reservations are ignored",
    'reservations fit within the quota',
    () => plant(Quota.prototype, 'reservations', () => []),
  ],
  ['repair does nothing', 'lost replicas are repaired', () => plant(Repair.prototype, 'round', async () => true)],
  [
    'the quota is ignored',
    'the quota is never exceeded',
    () =>
      plant(Catalog.prototype, 'apply', (catalog, given, original) => {
        const { quotaBytes, ...volume } = catalog.volume ?? {}
        if (quotaBytes === undefined) return original(...given)
        catalog.rows.volume.set('', volume)
        try {
          return original(...given)
        } finally {
          catalog.rows.volume.set('', { ...catalog.volume, quotaBytes })
        }
      }),
  ],
  [
    'nothing is ever removed',
    'unreferenced objects are collected',
    () => plantInStores(() => ({ deleteOlder: async () => false })),
  ],
  [
    'each replica uses its own clock',
    'replicas are equal',
    () => {
      const clocks = new Map<unknown, number>()
      plant(Catalog.prototype, 'apply', (catalog, [command, context], original) => {
        if (!clocks.has(catalog)) clocks.set(catalog, clocks.size)
        return original({ ...command, atMs: command.atMs + clocks.get(catalog)! }, context)
      })
    },
  ],
  [
    'a minority acknowledges',
    READ,
    () =>
      plant(GroupClient.prototype, 'execute', async (_client, given, original) => {
        if (given[0].type === 'found') return original(...given)
        try {
          return await original(given[0], { timeoutMs: 500 })
        } catch (thrown) {
          const { type } = given[0]
          if ((thrown as { code?: string }).code !== 'GROUP_UNREACHABLE') throw thrown
          return type === 'remove' ? { type: 'done' } : { type: 'entry', entry: {} }
        }
      }),
  ],
  [
    'an aborted write is committed',
    'acknowledged writes reach the write quorum',
    () =>
      plant(FileWriter.prototype, 'write', (_writer, [volume, path, body, { signal, ...options }], original) => {
        const begun = async function* (): AsyncGenerator<Uint8Array, void> {
          for await (const bytes of body)
            if (signal.aborted) return
            else yield bytes
        }
        return original(volume, path, begun(), { ...options, signal: new Abort() })
      }),
  ],
  [
    'removing a file frees data that a snapshot uses',
    'is marked for deletion',
    () => plant(FileMaps.prototype, 'retire', (_maps, [map, atMs], original) => original(map, atMs, 'none of them')),
  ],
  [
    'a snapshot shares mutable state with its volume',
    'snapshots never change',
    () => plant(SortedTable.prototype, 'clone', (table) => table),
  ],
  [
    'a crash loses synced objects',
    'lost replicas are repaired',
    () => plant(ObjectDisk.prototype, 'crash', (disk) => disk.replace()),
  ],
]

describe('an invariant fails if', SLOW, () => {
  test.each(FAULTS)('%s', async (_fault, broken, plantFault) => {
    plantFault()
    const ignores = ({ message }: Error): boolean => !message.includes(broken)
    await expect(searchSeeds(run, { last: SEEDS_COUNT_MAX, ignores })).rejects.toThrow(broken)
  })
})
