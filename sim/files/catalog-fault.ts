import type { Catalog } from '../../xfs/protocol/index.ts'

const ROOT = 1

/** Checks a catalog's structural invariants and describes the first violation, if any. */
export function faultOf({ rows, tree }: Catalog): string | undefined {
  const names = new Map<number, number>()
  const directoriesIn = new Map<number, number>()
  for (const [key, number] of rows.entries.entriesFrom('')) {
    const directory = Number(key.slice(0, key.indexOf('/')))
    const inode = rows.inodes.get(String(number))
    if (!inode) return `entry ${key} points to a missing inode`
    if (rows.inodes.get(String(directory))?.type !== 'directory') return `the parent of entry ${key} is not a directory`
    names.set(number, (names.get(number) ?? 0) + 1)
    if (inode.type !== 'directory') continue
    directoriesIn.set(directory, (directoriesIn.get(directory) ?? 0) + 1)
    if (inode.parent !== directory) return `directory ${key} records the wrong parent`
  }
  let usedBytes = 0
  const maps = new Set<string>([...rows.uploads.entriesFrom('')].map(([map]) => map))
  for (const table of [rows.retired, rows.kept]) for (const [, map] of table.entriesFrom('')) maps.add(String(map))
  for (const [, { inode }] of rows.history.trash.entriesFrom('')) maps.add(String(inode.map))
  for (const [key, inode] of rows.inodes.entriesFrom('')) {
    const number = Number(key)
    const namesCount = names.get(number) ?? 0
    if (inode.type === 'directory') {
      if (namesCount !== (number === ROOT ? 0 : 1)) return `directory ${key} has ${namesCount} names`
      if (inode.linksCount !== 2 + (directoriesIn.get(number) ?? 0)) return `directory ${key} has the wrong link count`
      if (!reachesRoot(tree, number, rows.inodes.size)) return `directory ${key} is its own ancestor`
    } else if (namesCount === 0 || inode.linksCount !== namesCount)
      return `inode ${key} has a link count that differs from its names`
    usedBytes += inode.sizeBytes
    if (inode.map !== undefined) maps.add(String(inode.map))
  }
  if (usedBytes !== rows.volume.get('')!.usedBytes) return "the volume's used bytes do not match its files"
  for (const [key] of rows.blocks.entriesFrom(''))
    if (!maps.has(key.slice(0, key.indexOf('/')))) return `block ${key} belongs to no file`
  const going = new Set([...rows.retired.entriesFrom('')].map(([, map]) => map))
  const trees = [...rows.snapshots.entriesFrom('')].map(([key, { name }]) => ({ name, tree: rows.past.get(key)! }))
  for (const { name, tree } of [{ name: 'the volume', tree: rows }, ...trees])
    for (const [number, { map }] of tree.inodes.entriesFrom(''))
      if (map !== undefined && going.has(map))
        return `file ${number} of ${name} uses a block map that is marked for deletion`
  return undefined
}

function reachesRoot(tree: Catalog['tree'], directory: number, stepsMax: number): boolean {
  let at = directory
  for (let step = 0; at !== ROOT; step++) {
    if (step > stepsMax) return false
    at = tree.inode(at).parent!
  }
  return true
}
