import { hash } from 'node:crypto'
import { rmSync, symlinkSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { isInPlace, pathsOverlap, type UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { hasEnded, type Unit } from '../unit.ts'
import { isFreeMountPoint } from './mount-point.ts'

/**
 * Gives the copy of a `here` folder the same path in every run, because build tools record it.
 *
 * An isolated unit has its sandbox mounted at the submit directory's path or, if that is not free, at a fixed one. Any
 * other unit starts in its sandbox through a link. A mount namespace would change what that unit can do: sudo fails
 * in an unprivileged one, and services such as Docker do not see its paths.
 */

const FIXED_PATH = '/run/roost-folder'

/** Chooses and records the path. Call it once the unit's image and environment are known. */
export function assignFolderPath(unit: Unit, directory: UnitDirectory, others: Iterable<Unit>): void {
  const { folder, overlay, checkpoint } = unit.order
  // An overlay names its own paths, and a process checkpoint has recorded them.
  if (!folder?.here || isInPlace(folder) || overlay || checkpoint?.tool !== undefined) return
  if (unit.confinement) assignMountPoint(unit, directory)
  else assignLink(unit, directory, others)
}

/** Removes the link of a unit, so that recorded paths do not lead into its results. Call it as the unit ends. */
export function releaseFolderPath(unit: Unit): void {
  if (unit.folderLink !== undefined) rmSync(unit.folderLink, { force: true })
  unit.folderLink = undefined
}

/** Takes back the link of a unit that has survived a daemon restart. */
export function rejoinFolderPath(unit: Unit, directory: UnitDirectory): void {
  const link = linkOf(unit.order, directory)
  if (directory.visibleWork.startsWith(`${link}/`)) unit.folderLink = link
}

/**
 * Returns the value of `ROOST_SUBMIT_DIR`. If that equals `ROOST_FOLDER`, a script's launcher assumes that it runs in
 * place, and keeps spellings such as `~/project`, which do not lead to a copy.
 */
export function submitDirectoryOf(order: UnitOrder, visibleWork: string): string | undefined {
  const submitted = order.folder?.directory
  return submitted === visibleWork && rewritesScript(order) ? `${submitted}/` : submitted
}

function assignMountPoint({ order, confinement, environment }: Unit, directory: UnitDirectory): void {
  const { shares = [], gpuAccess, image } = confinement ?? {}
  const taken = [
    dirname(directory.path),
    ...(environment ? [environment.root] : []),
    ...[...shares, ...(gpuAccess?.mounts ?? [])].map(({ path }) => path),
    ...(order.mounts ?? []).map((mount) => mount.directory),
  ]
  const submitted = order.folder?.directory ?? ''
  // A launcher cannot insert a path that needs quoting.
  const suitsScript = !rewritesScript(order) || /^[\p{L}\w/.+@-]+$/u.test(submitted)
  const candidates = suitsScript && isFreeMountPoint(submitted, image?.root) ? [submitted, FIXED_PATH] : [FIXED_PATH]
  const path = candidates.find((candidate) => !taken.some((other) => pathsOverlap(candidate, other)))
  if (path !== undefined) directory.writeVisibleWork(path)
}

/** A link serves one unit at a time. It leads to the unit's directory, so that `find "$PWD"` follows it. */
function assignLink(unit: Unit, directory: UnitDirectory, others: Iterable<Unit>): void {
  if (unit.order.array) return
  const link = linkOf(unit.order, directory)
  if ([...others].some((other) => other.folderLink === link && !hasEnded(other))) return
  rmSync(link, { force: true })
  symlinkSync(basename(directory.path), link)
  unit.folderLink = link
  directory.writeVisibleWork(join(link, relative(directory.path, directory.work)))
}

/** The link is not in /tmp, where another user could take a path that built programs load libraries from. */
function linkOf({ owner, folder }: UnitOrder, { path }: UnitDirectory): string {
  return join(dirname(path), `folder-${hash('sha256', `${owner} ${folder?.directory}`).slice(0, 12)}`)
}

/** Returns whether a job's launcher (description/script/launcher.ts) may insert the folder's path into its script. */
function rewritesScript({ run }: UnitOrder): boolean {
  return [run].flat().some((word) => word.includes('roost_folder()') || word.includes('. "$ROOST_SANDBOX/$1"'))
}
