import type { PeerId } from '../../../overlay/index.ts'
import {
  below,
  BLOCK_EXTENTS_COUNT,
  ROOT,
  type Catalog,
  type Entry,
  type Extent,
  type Inode,
} from '../catalog/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { isUnchanged, type Branch, type BranchEntry, type Contents } from './branch.ts'
import { hasSameMetadata } from './metadata.ts'

export interface CatalogBranch extends Pick<Branch, 'machine' | 'liveVersionMin'> {
  /** The catalog when the branch diverged, if that is known. */
  readonly base: Catalog | undefined
  readonly branch: Catalog
  /** Fetches and decrypts one of the branch's objects, as `FileReader.get` does. */
  read(object: {
    readonly hash: string
    readonly stores: readonly PeerId[]
    readonly path: string
  }): Promise<Uint8Array>
}

/** An inode of a catalog at some time. */
export interface FileState {
  readonly entry: Entry
  readonly row: Inode
}

/** Derives a branch from two states of a catalog, which must not change while it is in use. */
export function branchOf(states: CatalogBranch): Branch {
  const { base, branch, machine, liveVersionMin } = states
  return {
    machine,
    liveVersionMin,
    changedPaths: () => changedPaths(base, branch),
    namesIn: (path) => [...new Set([base, branch].flatMap((catalog) => (catalog ? namesIn(catalog, path) : [])))],
    at(path) {
      const [before, now] = [base && find(base, path), find(branch, path)]
      return {
        base: before === undefined ? undefined : base?.describe(before),
        now:
          now === undefined
            ? undefined
            : branchEntry(states, { entry: branch.describe(now), row: branch.tree.inode(now) }, path),
      }
    },
  }
}

/** A path, and its inode number on each side. */
interface Pair {
  readonly path: string
  readonly base: number | undefined
  readonly now: number | undefined
}

function* changedPaths(base: Catalog | undefined, branch: Catalog): Generator<string> {
  if (!branch.volume) return
  const root: Pair = { path: '/', base: base?.volume && ROOT, now: ROOT }
  const open: Iterator<Pair>[] = [[root].values()]
  for (let listing = open.at(-1); listing; listing = open.at(-1)) {
    const { done, value: pair } = listing.next()
    if (done) {
      open.pop()
      continue
    }
    const before = pair.base === undefined ? undefined : base?.describe(pair.base)
    const now = pair.now === undefined ? undefined : branch.describe(pair.now)
    if (!before || !now || !isUnchanged(before, now) || !hasSameMetadata(before, now)) yield pair.path
    if (before?.type === 'directory' || now?.type === 'directory') open.push(childrenOf(pair, base, branch))
  }
}

function* childrenOf(directory: Pair, base: Catalog | undefined, branch: Catalog): Generator<Pair> {
  const path = (name: string): string => below(directory.path, name)
  for (const [name, now] of directory.now === undefined ? [] : branch.tree.entriesAfter(directory.now, ''))
    yield { path: path(name), base: directory.base && base?.tree.entry(directory.base, name), now }
  if (!base || directory.base === undefined) return
  for (const [name, before] of base.tree.entriesAfter(directory.base, ''))
    if (directory.now === undefined || branch.tree.entry(directory.now, name) === undefined)
      yield { path: path(name), base: before, now: undefined }
}

function find({ volume, tree }: Catalog, path: string): number | undefined {
  let number = volume && ROOT
  for (const name of path.split('/')) if (name !== '' && number !== undefined) number = tree.entry(number, name)
  return number
}

function namesIn(catalog: Catalog, path: string): string[] {
  const directory = find(catalog, path)
  return directory === undefined ? [] : Array.from(catalog.tree.entriesAfter(directory, ''), ([name]) => name)
}

type Source = Pick<CatalogBranch, 'branch' | 'read'>

export function branchEntry(source: Source, { entry, row }: FileState, path: string): BranchEntry {
  const { unix, note, sizeBytes } = row
  return {
    ...entry,
    ...(unix && { unix }),
    ...(note && { note }),
    ...(sizeBytes > 0 && { contents: contentsOf(source, row, path) }),
  }
}

function contentsOf({ branch, read }: Source, { map, sizeBytes }: Inode, path: string): Contents {
  const extentAt = (number: number): Extent | undefined =>
    map === undefined
      ? undefined
      : branch.maps.block(map, Math.floor(number / BLOCK_EXTENTS_COUNT))[number % BLOCK_EXTENTS_COUNT]
  return {
    async chunk(number) {
      branch.maps.requireUnfreed(map, path)
      const extent = extentAt(number)
      const chunk = new Uint8Array(Math.min(OBJECT_BYTES_MAX, sizeBytes - number * OBJECT_BYTES_MAX))
      if (!extent?.hash || extent.bytes === 0) return chunk
      const object = await read({ hash: extent.hash, stores: extent.stores.map((one) => branch.peerOf(one)), path })
      chunk.set(object.subarray(0, Math.min(extent.bytes, chunk.length)))
      return chunk
    },
    tagOf(number) {
      const { hash = '', bytes = 0 } = extentAt(number) ?? {}
      return hash && `${hash}/${bytes}`
    },
  }
}
