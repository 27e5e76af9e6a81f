import { lstatSync, mkdirSync, readdirSync, readlinkSync, utimesSync, writeFileSync, type Stats } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { OVERLAY_ROOT, overlayPathFault, type Overlay } from '../../protocol/index.ts'
import { isBelow, type HostMount, type IsolatedView } from './isolator.ts'

const MOUNTS_COUNT_MAX = 1_000
const LINKS_COUNT_MAX = 40

/**
 * Creates the paths that an overlay names, and returns the part of the view that merges them into the image. It uses
 * bind mounts, because unprivileged overlayfs is not available everywhere. Throws `UNIT_FAILED`.
 *
 * The job controls both trees, and the mounts may be made by root. No source or mount point may therefore lead through
 * a link. No process of the unit runs yet, so nothing changes after the check.
 */
export function prepareOverlay(
  overlay: Overlay,
  image: { readonly root: string; readonly workdir?: string | undefined },
  view: Omit<IsolatedView, 'hasNetwork' | 'user' | 'imageRoot'>,
): Pick<IsolatedView, 'binds' | 'cwd' | 'stdio'> {
  // A folder in a volume is mounted even if the job has no `mounts`.
  if (view.volumes) throw new RoostError('UNIT_FAILED', 'a job with an overlay cannot mount volumes')
  const { directories, files, stdin = '', stdout = '', stderr = '' } = overlay
  const workdir = overlay.workdir ?? (image.workdir && resolve('/', image.workdir))
  const written = [...files, stdout, stderr].filter(Boolean)
  const made = [
    '/',
    ...directories,
    ...written.map(dirname),
    ...(workdir && !overlayPathFault(workdir) ? [workdir] : []),
  ]
  for (const path of new Set(made)) makeDirectories(view.work, `/${OVERLAY_ROOT}${path}`)

  const binds = planMounts(join(view.work, OVERLAY_ROOT), image.root, new Set(directories), written)
  const { work, peersDirectory, socketDirectory, environmentDirectory, hostMounts = [] } = view
  const later = [work, peersDirectory, socketDirectory, environmentDirectory, ...hostMounts.map(({ path }) => path)]
  for (const bind of binds) {
    const fault = overlayPathFault(bind.path)
    if (fault !== undefined) throw cannotProvide(bind.path, fault)
    if (binds.some((other) => other !== bind && isBelow(bind.path, other.path)))
      throw cannotProvide(bind.path, 'a link in the image makes it overlap with another path')
    for (const path of later) {
      if (path === undefined || !isBelow(path, bind.path)) continue
      const rest = path.slice(bind.path.length)
      makeDirectories(bind.source, dirname(rest))
      if (statOf(bind.source + rest)?.isSymbolicLink()) throw cannotProvide(path, 'it is a link')
    }
  }
  return { binds, cwd: workdir || view.cwd, stdio: [stdin, stdout, stderr] }
}

/** Mounts each entry of the upper tree whole, unless it is a directory in which the image has files too. */
function planMounts(
  upper: string,
  image: string,
  opaque: ReadonlySet<string>,
  written: readonly string[],
): HostMount[] {
  const binds: HostMount[] = []
  const merged = [{ name: '/', path: '/' }]
  for (const parent of merged) {
    // A merged directory is read-only, so a file in it must exist to be writable.
    for (const file of written)
      if (dirname(file) === parent.name && !statOf(upper + file)) makePlaceholder(upper + file)
    for (const part of readdirSync(upper + parent.name)) {
      const name = join(parent.name, part)
      const stats = statOf(upper + name)
      if (!stats?.isFile() && !stats?.isDirectory()) throw cannotProvide(name, 'it is neither a file nor a directory')
      const path = stats.isFile() ? join(parent.path, part) : resolveInImage(image, join(parent.path, part))
      const isInImage =
        !isBelow(path, '/tmp') && statOf(image + path)?.isDirectory() && readdirSync(image + path).length > 0
      if (stats.isDirectory() && isInImage && !opaque.has(name)) merged.push({ name, path })
      else binds.push({ source: upper + name, path })
      if (binds.length + merged.length > MOUNTS_COUNT_MAX)
        throw cannotProvide(name, `more than ${MOUNTS_COUNT_MAX} paths lie in directories of the image`)
    }
  }
  return binds
}

/** Follows the image's links as the container would, such as /bin to /usr/bin. */
function resolveInImage(image: string, path: string, linksCount = 0): string {
  if (linksCount > LINKS_COUNT_MAX) throw cannotProvide(path, 'the image has a loop of links there')
  const parts = path.split('/')
  for (let count = 2; count <= parts.length; count++) {
    const above = parts.slice(0, count).join('/')
    const stats = above === '/tmp' ? undefined : statOf(image + above)
    if (stats?.isSymbolicLink())
      return resolveInImage(
        image,
        resolve(dirname(above), readlinkSync(image + above), ...parts.slice(count)),
        linksCount + 1,
      )
    if (!stats?.isDirectory()) break
  }
  return path
}

/** Creates an empty file. Its time stays 0 unless the unit writes it. */
function makePlaceholder(path: string): void {
  writeFileSync(path, '', { flag: 'wx' })
  utimesSync(path, 0, 0)
}

function makeDirectories(root: string, below: string): void {
  let path = root
  for (const part of below.split('/')) {
    const stats = statOf((path = join(path, part)))
    if (!stats) mkdirSync(path, 0o755)
    else if (!stats.isDirectory()) throw cannotProvide(below, `${part} is a file or a link`)
  }
}

function statOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false })
}

function cannotProvide(path: string, reason: string): RoostError {
  return new RoostError('UNIT_FAILED', `cannot provide ${JSON.stringify(path)} in the container: ${reason}`)
}
