import { lstatSync, mkdirSync, renameSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { diskPath, parentOf, TimeSlice, type Entry, type Manifest } from '../../data/folders/index.ts'
import { WorkingCopy } from '../folders/index.ts'
import { DELETED, TEMPORARY, WRITTEN } from './capture.ts'
import { isSavedInHome } from './home.ts'

/**
 * Applies captured changes to a sandbox that has its inputs and no process yet. If several manifests have a path, the
 * newest entry wins. They come from other machines, so no link is followed, whether theirs or an input's.
 */
export async function applyChanges(
  { path, work, tmp }: { readonly path: string; readonly work: string; readonly tmp: string },
  manifests: readonly Manifest[],
  options: { readonly read: (sha256: string) => Uint8Array; readonly signal: AbortSignal },
): Promise<void> {
  const scratch = join(path, 'restoring')
  const slice = new TimeSlice(options.signal)
  const appliedMs = new Map<string, number>()
  for (const manifest of manifests) {
    mkdirSync(scratch, 0o700)
    await WorkingCopy.checkOut(scratch, manifest, options)
    await removeDeleted(work, manifest)
    const placed = [
      ...entriesBelow(WRITTEN, manifest).map(([name, entry]) => [`${work}/${name}`, entry] as const),
      ...entriesBelow(TEMPORARY, manifest)
        .filter(([name, { type }]) => isSavedInHome(name, type))
        .map(([name, entry]) => [`${tmp}/${name}`, entry] as const),
    ]
    // Parents come first, so everything above an entry has just been made a real directory.
    for (const [name, entry] of placed) {
      if (slice.isOver) await slice.next()
      const target = diskPath(name)
      const present = lstatSync(target, { throwIfNoEntry: false })
      const isDirectory = entry.type === 'directory'
      if (isDirectory ? present?.isDirectory() : entry.mtimeMs <= (appliedMs.get(name) ?? -Infinity)) continue
      if (present) await rm(target, { recursive: true })
      if (isDirectory) mkdirSync(target, entry.mode | 0o700)
      else renameSync(diskPath(`${scratch}/${entry.path}`), target)
      appliedMs.set(name, entry.mtimeMs)
    }
    await rm(scratch, { recursive: true })
  }
}

async function removeDeleted(work: string, manifest: Manifest): Promise<void> {
  const directories = new Set([''])
  for (const [name, { type }] of entriesBelow(DELETED, manifest)) {
    if (!directories.has(parentOf(name))) continue
    const target = diskPath(`${work}/${name}`)
    if (type !== 'directory') await rm(target, { recursive: true, force: true })
    else if (lstatSync(target, { throwIfNoEntry: false })?.isDirectory()) directories.add(name)
  }
}

function entriesBelow(top: string, { entries }: Manifest): [name: string, entry: Entry][] {
  return entries
    .filter(({ path }) => path.startsWith(`${top}/`))
    .map((entry) => [entry.path.slice(top.length + 1), entry])
}
