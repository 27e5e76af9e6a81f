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
import { Tree } from '../../../xfs/protocol/catalog/tree.ts'

afterEach(() => vi.restoreAllMocks())

async function run(seed: number, given = {}): Promise<Report> {
  const scenario = SCENARIOS.get('files')!
  const short = { cycles: '4', ...given }
  return play(scenario, { nodesCount: 6, seed, passage: 'plain', given: short, progress: () => {} })
}

test('what was written is read, by whoever opens it, whatever goes wrong', async () => {
  const figures = (await run(1)).sections['files']!
  expect(figures['answered']).toBeGreaterThan(0.5 * (figures['operations'] as number))
})

/** Puts something else in the place of a method; it is given what was there. */
function plant<Owner extends object>(
  owner: Owner,
  method: keyof Owner & string,
  planted: (self: any, given: any[], whole: (...given: any[]) => any) => unknown,
): void {
  const whole = (owner as any)[method]
  vi.spyOn(owner as any, method).mockImplementation(function (this: unknown, ...given: any[]) {
    return planted(this, given, (...others) => whole.apply(this, others))
  })
}

/** Changes what stores do. */
function plantInStores(change: (disk: ObjectDisk) => object): void {
  plant(ObjectDisk.prototype, 'open', (disk, [machine], whole) => Object.assign(whole(machine), change(disk)))
}

const READ = 'who opens a file reads what was written last'

/** Most are found by the first; some break another promise there. */
const SEEDS_COUNT_MAX = 8

/** Each of what files promise, with a fault that breaks it. */
const FAULTS: readonly (readonly [fault: string, broken: string, plant: () => void])[] = [
  [
    'a store acknowledges what it has not written',
    'what is acknowledged is on enough disks',
    () => plantInStores(() => ({ put: async () => {} })),
  ],
  [
    'an encrypted volume is written to as any other',
    'what is encrypted is in no store as it is',
    () => {
      const asItIs = (bytes: Uint8Array): Uint8Array => bytes
      plant(VolumeSession.prototype, 'cipher', async () => ({ isPlain: true, encrypt: asItIs, decrypt: asItIs }))
    },
  ],
  [
    'a catalog answers from memory',
    // What it remembers has gone from all stores in the end.
    'what was written can be read',
    () => {
      const first = new Map<string, unknown>()
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], whole) => {
        if (query.type !== 'open') return whole(query, peer)
        const reply = first.get(query.place.path) ?? whole(query, peer)
        first.set(query.place.path, reply)
        return reply
      })
    },
  ],
  [
    'bytes are not those of their hash',
    READ,
    () =>
      plant(FileReader.prototype, 'open', async (_reader, given, whole) => {
        const file = await whole(...given)
        const read = async function* (...part: unknown[]): AsyncGenerator<Uint8Array, void> {
          for await (const bytes of file.read(...part)) yield bytes.map((byte: number) => byte ^ 1)
        }
        return { ...file, read }
      }),
  ],
  [
    'who writes a part of a file does not hear that others have changed it',
    READ,
    () =>
      plant(Catalog.prototype, 'apply', (catalog, [command, context], whole) => {
        if (command.type !== 'amend') return whole(command, context)
        const { inode } = catalog.tree.find(command.place, 0)
        const ifVersion = inode === undefined ? 0 : catalog.tree.inode(inode).version
        return whole({ ...command, ifVersion }, context)
      }),
  ],
  [
    'the pieces of a change come into a file one after another',
    READ,
    () =>
      plant(FileHandles.prototype, 'write', async (handles, [volume, { path, from }, body, options], whole) => {
        let at = from
        for await (const bytes of body) {
          await whole(volume, { path, from: at }, [bytes], options)
          at += bytes.length
        }
        return handles
      }),
  ],
  [
    'an open file of a strict volume is as that of any other',
    'in a strict volume each write is seen at once',
    () =>
      plant(FileHandles.prototype, 'open', (_handles, [volume, path, options], whole) =>
        whole(volume, path, { ...options, isWriteThrough: false }),
      ),
  ],
  [
    'whoever stands for election has won',
    'a term has one leader',
    () => vi.spyOn(Election.prototype, 'isWon', 'get').mockReturnValue(true),
  ],
  [
    'a leader needs no majority, to stay one or to commit',
    'all replicas have one log',
    () => {
      plant(Leader.prototype, 'heartbeat', (_leadership, given, whole) => whole(...given) || true)
      plant(ReplicaCore.prototype, 'append', (core, given, whole) => {
        const entry = whole(...given)
        // Once who has asked for it is waiting.
        if (entry.type === 'command') queueMicrotask(() => core.commit(entry.index))
        return entry
      })
    },
  ],
  ['a directory may be moved into itself', 'is in itself', () => plant(Tree.prototype, 'isWithin', () => false)],
  [
    'a file is moved in two steps',
    READ,
    () =>
      plant(VolumeSession.prototype, 'execute', async (_volume, [type, command], whole) => {
        if (command.type !== 'rename') return whole(type, command)
        const copied = await whole(type, { ...command, type: 'copy' })
        await whole('done', { type: 'remove', place: command.from, isDirectory: false })
        return copied
      }),
  ],
  [
    'a command that is sent again is taken for a new one',
    READ,
    () => plant(Sessions.prototype, 'recall', () => undefined),
  ],
  ['a moved file keeps its old name', 'a tree is a tree', () => plant(Tree.prototype, 'detach', () => undefined)],
  [
    'a command is applied twice',
    READ,
    () =>
      plant(Catalog.prototype, 'apply', (_catalog, given, whole) => {
        if (given[0].type === 'rename') whole(...given)
        return whole(...given)
      }),
  ],
  [
    'signatures are not looked at',
    'only who may puts objects',
    () => plant(SimulatedCrypto.prototype, 'verify', () => true),
  ],
  [
    'anybody may sign capabilities',
    'that its holder has signed',
    () => {
      const askers = new Map<unknown, Set<string>>()
      plant(Catalog.prototype, 'read', (catalog, [query, peer], whole) => {
        askers.set(catalog, (askers.get(catalog) ?? new Set<string>()).add(peer))
        const reply = whole(query, peer)
        return query.type === 'signers' ? { ...reply, signers: [...askers.get(catalog)!] } : reply
      })
    },
  ],
  [
    'whoever has kept the catalog may sign for good',
    'who does not keep the catalog now',
    () => {
      const ever = new Map<string, Set<string>>()
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], whole) => {
        const reply = whole(query, peer)
        if (query.type !== 'signers') return reply
        ever.set(reply.id, new Set([...(ever.get(reply.id) ?? []), ...reply.signers]))
        return { ...reply, signers: [...ever.get(reply.id)!] }
      })
    },
  ],
  [
    'stores do not hear of a new epoch',
    'that was revoked',
    () =>
      plant(Catalog.prototype, 'read', (_catalog, [query, peer], whole) => {
        const reply = whole(query, peer)
        if (query.type === 'signers') delete reply.epoch
        return reply
      }),
  ],
  [
    'a second name is not counted',
    'counts its names wrong',
    () =>
      plant(Tree.prototype, 'setInode', (_tree, [number, inode], whole) =>
        whole(number, inode.type === 'file' ? { ...inode, linksCount: 1 } : inode),
      ),
  ],
  [
    'a store signs for what it has without looking at it',
    'the last sound copy stays',
    () =>
      plant(ObjectDisk.prototype, 'open', (_disk, [machine], whole) => {
        const store = whole(machine)
        return {
          ...store,
          put: async (name: unknown, bytes: unknown) => (await store.has(name)) || store.put(name, bytes),
        }
      }),
  ],
  ['nobody trims', 'copies that are too many go', () => plant(Copies.prototype, 'trim', async () => {})],
  ['what is pinned is trimmed too', 'has lost a copy', () => plant(Pins.prototype, 'isOnMap', () => false)],
  [
    'nobody hears that a store leaves',
    'copies are made anew',
    () =>
      plant(Neighbours.prototype, 'find', (_nodes, [query, options], whole) =>
        whole(query.where === DRAINING_ATTRIBUTE ? { where: 'false' } : query, options),
      ),
  ],
  [
    'a store does not hear what is wanted of it',
    'what is wanted stays',
    () =>
      plant(Catalog.prototype, 'read', (_catalog, given, whole) =>
        given[0].type === 'held' ? { type: 'held', hashes: [] } : whole(...given),
      ),
  ],
  [
    'a pin ends a second early',
    'a pin holds',
    () => plant(Pins.prototype, 'of', (_pins, [inode, atMs], whole) => whole(inode, atMs + 1_000)),
  ],
  [
    'what others have reserved is not counted',
    'what is reserved is there',
    () => plant(Quota.prototype, 'reservations', () => []),
  ],
  ['nobody mends', 'copies are made anew', () => plant(Repair.prototype, 'round', async () => true)],
  [
    'a quota is not looked at',
    'a quota holds',
    () =>
      plant(Catalog.prototype, 'apply', (catalog, given, whole) => {
        const { quotaBytes, ...volume } = catalog.volume ?? {}
        if (quotaBytes === undefined) return whole(...given)
        catalog.rows.volume.set('', volume)
        try {
          return whole(...given)
        } finally {
          catalog.rows.volume.set('', { ...catalog.volume, quotaBytes })
        }
      }),
  ],
  [
    'nothing is ever removed',
    'what nobody wants goes',
    () => plantInStores(() => ({ deleteOlder: async () => false })),
  ],
  [
    'a replica goes by a clock of its own',
    'replicas are equal',
    () => {
      const clocks = new Map<unknown, number>()
      plant(Catalog.prototype, 'apply', (catalog, [command, context], whole) => {
        if (!clocks.has(catalog)) clocks.set(catalog, clocks.size)
        return whole({ ...command, atMs: command.atMs + clocks.get(catalog)! }, context)
      })
    },
  ],
  [
    'a minority acknowledges',
    READ,
    () =>
      plant(GroupClient.prototype, 'execute', async (_client, given, whole) => {
        if (given[0].type === 'found') return whole(...given)
        try {
          return await whole(given[0], { timeoutMs: 500 })
        } catch (thrown) {
          const { type } = given[0]
          if ((thrown as { code?: string }).code !== 'GROUP_UNREACHABLE') throw thrown
          return type === 'remove' ? { type: 'done' } : { type: 'entry', entry: {} }
        }
      }),
  ],
  [
    'what was given up is taken for whole',
    'what is acknowledged is on enough disks',
    () =>
      plant(FileWriter.prototype, 'write', (_writer, [volume, path, body, { signal, ...options }], whole) => {
        const begun = async function* (): AsyncGenerator<Uint8Array, void> {
          for await (const bytes of body)
            if (signal.aborted) return
            else yield bytes
        }
        return whole(volume, path, begun(), { ...options, signal: new Abort() })
      }),
  ],
  [
    'what a snapshot has is forgotten with its file',
    'is going to lose its bytes',
    () => plant(FileMaps.prototype, 'retire', (_maps, [map, atMs], whole) => whole(map, atMs, 'none of them')),
  ],
  [
    'a snapshot goes on as the volume does',
    'a snapshot stays as it was',
    () => plant(SortedTable.prototype, 'clone', (table) => table),
  ],
  [
    'a crash takes what was synced',
    'copies are made anew',
    () => plant(ObjectDisk.prototype, 'crash', (disk) => disk.replace()),
  ],
]

describe('it is found out when', () => {
  test.each(FAULTS)('%s', async (_fault, broken, plantFault) => {
    plantFault()
    let found = 'nothing'
    for (let seed = 1; seed <= SEEDS_COUNT_MAX && !found.includes(broken); seed++)
      await run(seed).catch((thrown: Error) => (found = thrown.message))
    expect(found).toContain(broken)
  })
})
