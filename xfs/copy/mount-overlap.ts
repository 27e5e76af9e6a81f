import { lstat, realpath } from 'node:fs/promises'
import { posix } from 'node:path'
import { listVolumeMounts, volumeLocationOf, type VolumeMount } from '../../lib/common/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { below, isInSnapshot, ROOT, TREE_IDS_COUNT } from '../protocol/index.ts'
import type { CopyRules } from './copy-rules.ts'
import { relativeBelow, type FileCopier, type Placement, type Tree, type TreeEntry } from './tree.ts'

/** A place in a volume: its inode, if it exists, and those of the directories above it. */
interface Lineage {
  readonly inode: TreeEntry['inode'] | undefined
  readonly above: readonly TreeEntry['inode'][]
}

interface End {
  readonly path: string
  /** Whether a final symbolic link stands for itself. */
  readonly isLink: boolean
}

/**
 * Recognises one file under two names in a copy between a volume and a local path that leads into a mount of it. It
 * compares inode numbers, which a mount takes from the catalog, because links and renames give a file many paths. File
 * calls are asynchronous, because the mount may depend on this process.
 */
export class MountOverlap {
  readonly #copier: FileCopier
  readonly #rules: CopyRules
  readonly #volume: Tree
  readonly #mounts: readonly VolumeMount[]

  constructor(copier: FileCopier, rules: CopyRules) {
    const { from, to } = copier
    this.#copier = copier
    this.#rules = rules
    this.#volume = from.isLocal ? to : from
    this.#mounts =
      from.isLocal || to.isLocal ? listVolumeMounts().filter(({ volume }) => volume === this.#volume.volume) : []
  }

  /** Throws `EINVAL` if the destination is the source, lies inside it, or contains it and may be deleted. */
  async requireNone(top: Placement): Promise<void> {
    const { from, to } = this.#copier
    const sourceEnd = { path: top.source.path, isLink: top.source.type === 'link' }
    const targetEnd = { path: top.path, isLink: !top.isNamed }
    const [localEnd, volumeEnd] = from.isLocal ? [sourceEnd, targetEnd] : [targetEnd, sourceEnd]
    if (this.#mounts.length === 0 || isInSnapshot(volumeEnd.path)) return
    const { deletes, isMove, replaces } = this.#rules
    const isDestructive = deletes || isMove || replaces === 'trees'
    for (const path of await this.#entrances(localEnd, top.relative)) {
      const mount = volumeLocationOf(path)?.mount
      if (!mount || mount.volume !== this.#volume.volume) continue
      const mounted = await this.#inMount(path, mount)
      if (!mounted) continue
      const direct = await this.#inVolume(volumeEnd)
      const [source, target] = from.isLocal ? [mounted, direct] : [direct, mounted]
      if (!contains(source, target) && !(isDestructive && contains(target, source))) continue
      throw new RoostError(
        'EINVAL',
        `${from.describe(sourceEnd.path)} and ${to.describe(targetEnd.path)} overlap, because volume ${mount.volume} is mounted on ${mount.directory}`,
        { hint: 'they must be different files, and neither may be inside the other' },
      )
    }
  }

  /** Returns the real local path, and the mount points below it that the copy would reach. */
  async #entrances(end: End, relative: string): Promise<string[]> {
    const real = await resolve(end)
    const isReached = (directory: string): boolean =>
      directory.startsWith(below(real, '')) &&
      !posix
        .relative(real, directory)
        .split('/')
        .some((_, at, names) =>
          this.#rules.isExcluded?.(relativeBelow(relative, names.slice(0, at + 1).join('/')), true),
        )
    return [real, ...this.#mounts.map(({ directory }) => directory).filter(isReached)]
  }

  /** Returns undefined for a path in a snapshot, which no copy can change. */
  async #inMount(path: string, mount: VolumeMount): Promise<Lineage | undefined> {
    if (isInSnapshot(posix.join(mount.path, posix.relative(mount.directory, path)))) return undefined
    const inodes = [await inodeAt(path)]
    for (let at = path; at.length > mount.directory.length; at = posix.dirname(at))
      inodes.push(await inodeAt(posix.dirname(at)))
    const { above } = await this.#inVolume({ path: mount.path, isLink: false })
    return { inode: inodes[0], above: [...inodes.slice(1).filter((inode) => inode !== undefined), ...above] }
  }

  async #inVolume({ path, isLink }: End): Promise<Lineage> {
    const own = await this.#volume.find(path, { isLink })
    const above: TreeEntry['inode'][] = []
    for (let [at, entry] = [path, own]; entry?.inode !== ROOT;) {
      at = entry?.type === 'directory' ? below(at, '..') : posix.dirname(at)
      entry = await this.#volume.find(at)
      if (entry) above.push(entry.inode)
    }
    return { inode: own?.inode, above }
  }
}

function contains({ inode }: Lineage, inner: Lineage): boolean {
  return inode !== undefined && (inode === inner.inode || inner.above.includes(inode))
}

/** Resolves the symbolic links in as much of a local path as exists. */
async function resolve({ path, isLink }: End): Promise<string> {
  const parent = posix.dirname(path)
  const real = isLink && parent !== path ? undefined : await realpath(path).catch(() => undefined)
  if (real !== undefined || parent === path) return real ?? path
  return posix.join(await resolve({ path: parent, isLink: false }), posix.basename(path))
}

async function inodeAt(path: string): Promise<number | undefined> {
  const found = await lstat(path).catch(() => undefined)
  return found && found.ino % TREE_IDS_COUNT
}
