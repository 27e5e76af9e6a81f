import { existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isBelow, type IsolatedView } from './isolator.ts'

/** The mounts and links that make up a container's root. Paths are as the unit sees them. */
interface ImageTree {
  /** Paths that are bind-mounted from the image. */
  readonly entries: readonly string[]
  readonly links: readonly { readonly path: string; readonly target: string }[]
  /** Paths that are bind-mounted from the host, after those of the image. */
  readonly hostPaths: readonly string[]
}

/** Limits the number of mounts. Real images stay far below it. */
const ENTRIES_COUNT_MAX = 1_000

/** The directory in which programs look up the CPU count. */
const PROCESSORS_PATH = '/sys/devices/system'
/** The name resolution settings, which must come from the host. */
const NAMES_PATHS = ['/etc/resolv.conf', '/etc/hosts']

/**
 * Plans a container's mounts without modifying the shared image. Directories are mounted whole, except the ancestors of
 * the unit's own paths, which are mounted entry by entry. Image files that conflict with those paths are hidden.
 */
export function imageTreeOf(root: string, view: IsolatedView): ImageTree {
  const { work, peersDirectory = work, socketDirectory = work, environmentDirectory = work, hasNetwork } = view
  const own = [
    '/proc',
    '/dev',
    '/tmp',
    '/var/tmp',
    PROCESSORS_PATH,
    work,
    peersDirectory,
    socketDirectory,
    environmentDirectory,
  ]
  const directories = ['']
  for (const { path } of [
    // Mounting over a file of /etc saves mounting its hundreds of other entries one by one.
    ...(view.hostMounts ?? []).filter(({ path }) => dirname(path) !== '/etc' || !isPlainFile(root, path)),
    ...(view.shares ?? []),
    ...(view.volumes ?? []),
    ...(view.binds ?? []),
  ])
    own.push(path)
  const entries: string[] = []
  const links: { path: string; target: string }[] = []
  for (const directory of directories)
    for (const entry of readdirSync(`${root}${directory}`, { withFileTypes: true })) {
      const path = `${directory}/${entry.name}`
      // A name that is not UTF-8 could decode to that of another entry, which may be a link out of the image.
      if (own.includes(path) || entry.name.includes('\uFFFD')) continue
      if (own.some((other) => isBelow(other, path))) {
        if (entry.isDirectory()) directories.push(path)
      } else if (entry.isSymbolicLink()) links.push({ path, target: readlinkSync(`${root}${path}`) })
      else entries.push(path)
      if (entries.length + links.length > ENTRIES_COUNT_MAX)
        throw new RoostError(
          'UNIT_FAILED',
          `its image has more than ${ENTRIES_COUNT_MAX} entries in ${directory || '/'}`,
        )
    }
  const names = hasNetwork ? NAMES_PATHS.filter((path) => existsSync(path) && isPlainFile(root, path)) : []
  return { entries, links, hostPaths: [...names, PROCESSORS_PATH] }
}

/** Checks that a path is a regular file in a real directory, so that mounting over it follows no link. */
function isPlainFile(root: string, path: string): boolean {
  const isDirectory = lstatSync(`${root}${dirname(path)}`, { throwIfNoEntry: false })?.isDirectory()
  return isDirectory === true && lstatSync(`${root}${path}`, { throwIfNoEntry: false })?.isFile() === true
}
