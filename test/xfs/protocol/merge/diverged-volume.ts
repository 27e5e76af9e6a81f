import type { StoredCatalog } from '../../../../migrations/catalog/index.ts'
import { Abort, asRoostError, type PeerId } from '../../../../overlay/index.ts'
import type { FileDaemon } from '../../../../sim/files/index.ts'
import {
  below,
  branchOf,
  mergeBranch,
  type Branch,
  type Catalog,
  type CatalogBranch,
  type Entry,
  type MergeReport,
  type VolumePolicy,
  type VolumeSession,
} from '../../../../xfs/protocol/index.ts'
import { BOUND_MS, VolumeFixture } from '../data/volume-fixture.ts'

const signal = new Abort()

/** A volume as one member's programs would use it. */
export class User {
  readonly daemon: FileDaemon

  constructor(daemon: FileDaemon) {
    this.daemon = daemon
  }

  /** Writes files. A path that ends with a slash is a directory, and a text that starts with `->` is a link's target. */
  async put(files: Readonly<Record<string, string>>, mode = 0o644): Promise<void> {
    const { writer, volume } = this.daemon
    for (const [path, text] of Object.entries(files))
      if (path.endsWith('/')) await this.run({ type: 'make-directory', place: { path }, mode: mode | 0o111 })
      else if (text.startsWith('->')) await this.run({ type: 'make-link', place: { path }, target: text.slice(2) })
      else await writer.write(volume, path, ReadableStream.from([new TextEncoder().encode(text)]), { mode, signal })
  }

  async remove(...paths: string[]): Promise<void> {
    for (const path of paths)
      await this.daemon.volume.execute('done', { type: 'remove', place: { path }, isDirectory: path.endsWith('/') })
  }

  run(command: Parameters<VolumeSession['execute']>[1]): Promise<unknown> {
    return this.daemon.volume.execute('entry', command)
  }

  async look(path: string): Promise<Entry> {
    return (await this.daemon.volume.query('entry', { type: 'look', place: { path }, isLink: true })).entry
  }

  /** Returns the tree in the form that `put` takes. */
  async tree(directory = '/', skipsClosed = false): Promise<Record<string, string>> {
    const { reader, volume } = this.daemon
    const files: Record<string, string> = {}
    for (const name of (await volume.query('names', { type: 'names', place: { path: directory }, after: '' })).names) {
      const path = below(directory, name)
      try {
        const { type, target, sizeBytes } = await this.look(path)
        if (type === 'directory') Object.assign(files, { [`${path}/`]: '' }, await this.tree(path, skipsClosed))
        else if (type === 'link') files[path] = `->${target}`
        else {
          const chunks = await Array.fromAsync((await reader.open(volume, path)).read(0, sizeBytes, signal))
          files[path] = chunks.map((chunk) => new TextDecoder().decode(chunk)).join('')
        }
      } catch (thrown) {
        if (!skipsClosed || asRoostError(thrown).code !== 'EACCES') throw thrown
      }
    }
    return files
  }

  /** Returns the files that the member can find and read. */
  readable(): Promise<Record<string, string>> {
    return this.tree('/', true)
  }
}

export type Edit = (owner: User, other: User) => Promise<unknown>
type Execute = VolumeSession['execute']

/** Two simulations with the same past, of which one becomes the branch. */
export class DivergedVolume {
  readonly #live: VolumeFixture
  readonly #states: CatalogBranch

  constructor(live: VolumeFixture, states: CatalogBranch) {
    this.#live = live
    this.#states = states
  }

  static async begin(
    edits: { readonly base?: Edit; readonly branch: Edit; readonly live?: Edit },
    policy: Partial<VolumePolicy> = {},
  ): Promise<DivergedVolume> {
    const [live, away] = [await VolumeFixture.begin(policy), await VolumeFixture.begin(policy)]
    for (const side of [live, away]) await edit(side, edits.base)
    const base = copyCatalog(away)
    await edit(away, edits.branch)
    await edit(live, edits.live)
    const branch = copyCatalog(away)
    const objects = new Map<string, Uint8Array>()
    for (const { extent } of branch.maps.extentsFrom('')) {
      const address = { hash: extent.hash, stores: extent.stores.map((store) => branch.peerOf(store)) }
      if (extent.hash)
        objects.set(extent.hash, await away.do(({ reader, volume }) => reader.get(volume, address, signal)))
    }
    return new DivergedVolume(live, { base, branch, machine: 'laptop', read: async ({ hash }) => objects.get(hash)! })
  }

  get otherId(): PeerId {
    return this.#live.grid.daemons[1]!.member.id
  }

  /** The trees with which a merge finds the branch's renames. */
  get trees(): NonNullable<Branch['trees']> {
    const { base, branch } = this.#states
    return { base: base!.tree, now: branch.tree, liveInode: (inode) => inode, earlierNames: () => [] }
  }

  branch(changes: Partial<CatalogBranch> = {}): Branch {
    return branchOf({ ...this.#states, ...changes })
  }

  do<Result>(act: (owner: User, other: User) => Promise<Result>): Promise<Result> {
    return run(this.#live, act)
  }

  tree(): Promise<Record<string, string>> {
    return this.do((owner) => owner.tree())
  }

  /** Merges as the owner, or as the other member. `aroundCommit` wraps each `merge` command. */
  merge({
    branch = this.branch(),
    isOther = false,
    aroundCommit = (commit: () => Promise<unknown>, _other: User) => commit(),
  } = {}): Promise<MergeReport> {
    return this.do(async (owner, other) => {
      const { volume, reader, writer } = (isOther ? other : owner).daemon
      const execute: Execute = volume.execute.bind(volume)
      volume.execute = ((type, command) =>
        command.type === 'merge'
          ? aroundCommit(() => execute(type, command), other)
          : execute(type, command)) as Execute
      return mergeBranch(branch, { volume, reader, writer, signal }).finally(() => (volume.execute = execute))
    })
  }
}

function run<Result>({ simulation, grid }: VolumeFixture, act: (owner: User, other: User) => Promise<Result>) {
  return simulation.runTask(() => act(new User(grid.daemons[0]!), new User(grid.daemons[1]!)), BOUND_MS)
}

async function edit(side: VolumeFixture, act: Edit | undefined): Promise<void> {
  if (act) await run(side, act)
  await side.simulation.run(1_000)
}

function copyCatalog({ grid }: VolumeFixture): Catalog {
  const catalog = grid.daemons.flatMap(({ volumes }) => volumes.led())[0]!.catalog as StoredCatalog
  const copy = catalog.blank()
  const load = copy.restore()
  for (const chunk of catalog.snapshot()) load(chunk)
  return copy
}
