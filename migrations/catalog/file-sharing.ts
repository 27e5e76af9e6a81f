import { membersIn, narrowedMode, reaches, type CatalogState, type Inode } from '../../xfs/protocol/catalog/index.ts'

/**
 * Gives each live file the group and ACL of its directory, and takes from its mode whatever would let anyone gain by
 * that. A file that has lost bits, or that someone can no longer use, keeps a record of what it had. Snapshots and the
 * trash keep their own permissions.
 */
export function shareFilesLikeDirectories({ rows, tree }: CatalogState): void {
  let hasClosedFiles = false
  for (const [key, before] of [...rows.inodes.entriesFrom('')]) {
    const directories = before.type === 'directory' ? [] : tree.namesOf(Number(key)).map((name) => name.directory)
    // With its other names removed, a file has the sharing of any one of its directories.
    const sharings = [directories, ...directories.map((one) => [one])].map((some) => tree.shared(before, some))
    const [shared = before] = sharings
    if (directories.length === 0 || sharings.every((one) => one === before)) continue
    const then = { directories: [], entry: before }
    const limit = (mode: number, one: Inode): number =>
      narrowedMode(tree, { directories: [], entry: { ...one, mode } }, [then])
    const after = before.type === 'link' ? shared : { ...shared, mode: sharings.reduce(limit, before.mode) }
    const now = { directories: [], entry: after }
    const hasLost = (member: number): boolean =>
      (['read', 'write'] as const).some((one) => reaches(tree, then, member, one) && !reaches(tree, now, member, one))
    const isClosed =
      before.type === 'file' && (after.mode !== before.mode || [...membersIn(tree, [then, now])].some(hasLost))
    const { mode, group, members } = before
    rows.inodes.set(
      key,
      isClosed ? { ...after, former: { mode, ...(group && { group }), ...(members && { members }) } } : after,
    )
    hasClosedFiles ||= isClosed
  }
  const volume = rows.volume.get('')
  if (volume && hasClosedFiles) rows.volume.set('', { ...volume, hasClosedFiles })
}
