import { ROOT, SNAPSHOTS_NAME, type Catalog, type Inode } from '../catalog/index.ts'

/** Lists the files of a catalog without the checks of a query, for a replica that has lost its group. */

export interface CatalogFile {
  readonly path: readonly string[]
  readonly number: number
  readonly inode: Inode
}

/** Yields the files that were written after a log index. */
export function* currentFiles({ tree }: Catalog, afterIndex: number): Generator<CatalogFile> {
  for (const file of filesOf(tree, [])) if (file.inode.version > afterIndex) yield file
}

/** Yields all files of the snapshots that people made after a log index. */
export function* snapshotFiles({ snapshots }: Catalog, afterIndex: number): Generator<CatalogFile> {
  for (const { name, changeId, tree } of snapshots.after(afterIndex))
    if (changeId === undefined) yield* filesOf(tree, [SNAPSHOTS_NAME, name])
}

/** Yields, once each, the contents written after a log index that only the trash or automatic snapshots still have. */
export function* earlierVersions(catalog: Catalog, afterIndex: number): Generator<CatalogFile> {
  const seen = new Set<string>()
  for (const file of historyOf(catalog, afterIndex)) {
    const { number, inode } = file
    const key = `${number}/${inode.version}`
    const isCurrent = catalog.tree.has(number) && catalog.tree.inode(number).version === inode.version
    if (inode.version <= afterIndex || inode.sizeBytes === 0 || isCurrent || seen.has(key)) continue
    seen.add(key)
    yield file
  }
}

function* historyOf({ rows, snapshots }: Catalog, afterIndex: number): Generator<CatalogFile> {
  for (const [id, { path, number, inode }] of rows.history.trash.entriesFrom(''))
    if (inode.type === 'file')
      yield { path: [SNAPSHOTS_NAME, `trash-${Number(id)}`, ...path.split('/').slice(1)], number, inode }
  for (const { name, changeId, tree } of snapshots.after(afterIndex))
    if (changeId !== undefined) yield* filesOf(tree, [SNAPSHOTS_NAME, name])
}

function* filesOf(tree: Catalog['tree'], top: readonly string[]): Generator<CatalogFile> {
  const directories = [{ number: ROOT, path: top }]
  for (let next = directories.pop(); next; next = directories.pop())
    for (const [name, number] of tree.entriesAfter(next.number, '')) {
      const [inode, path] = [tree.inode(number), [...next.path, name]]
      if (inode.type === 'directory') directories.push({ number, path })
      else if (inode.type === 'file') yield { path, number, inode }
    }
}
