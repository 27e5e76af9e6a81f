import { existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isBelow, type IsolatedView } from './isolator.ts'

/** How the root of an image is put together with what a unit has of its own; every path as the unit sees it. */
export interface ImageTree {
  /** Bound from the image as they are. */
  readonly entries: readonly string[]
  readonly links: readonly { readonly path: string; readonly target: string }[]
  /** Bound from the machine, after all of the image. */
  readonly ofMachine: readonly string[]
}

/** Each entry is a mount; an image that has more where the unit's own paths lead through is none that somebody made to run programs in. */
export const ENTRIES_COUNT_MAX = 1_000

/** Where programs look for how many processors there are. */
const PROCESSORS_PATH = '/sys/devices/system'
/** How names are found, which an image cannot know. */
const NAMES_PATHS = ['/etc/resolv.conf', '/etc/hosts']

/**
 * Directories are bound whole, but for those through which the unit's own paths lead: of these the entries, one by one. So nothing has to be made in the image, which
 * many units see at once. What the image has at or in the way of such a path is hidden.
 */
export function imageTreeOf(root: string, view: IsolatedView): ImageTree {
  const { work, peersDirectory = work, socketDirectory = work, hasNetwork } = view
  const own = ['/proc', '/dev', '/tmp', '/var/tmp', PROCESSORS_PATH, work, peersDirectory, socketDirectory]
  const directories = ['']
  const entries: string[] = []
  const links: { path: string; target: string }[] = []
  for (const directory of directories)
    for (const entry of readdirSync(`${root}${directory}`, { withFileTypes: true })) {
      const path = `${directory}/${entry.name}`
      // A name that is no UTF-8 is read as that of another entry, which may be a link out of the image.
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
  return { entries, links, ofMachine: [...names, PROCESSORS_PATH] }
}

/** Over which something can be mounted without that it leads elsewhere. */
function isPlainFile(root: string, path: string): boolean {
  const isDirectory = lstatSync(`${root}${dirname(path)}`, { throwIfNoEntry: false })?.isDirectory()
  return isDirectory === true && lstatSync(`${root}${path}`, { throwIfNoEntry: false })?.isFile() === true
}
