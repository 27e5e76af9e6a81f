import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { isSystemDirectory, pathsOverlap } from '../../protocol/index.ts'
import { CONTAINER_ROOT, isBelow, SYSTEM_PATHS } from '../isolation/index.ts'
import { helperPath } from '../system/index.ts'

/** What the isolators and roost's tools keep in a unit's view. */
const OWN_PATHS = [CONTAINER_ROOT, '/image', '/staged', '/.old', '/run', '/var/tmp', '/tmp/script']
/** A unit's home and spool, and the sandbox of a parent job, whose path marks that job's processes. */
const UNIT_PATHS = /^\/tmp\/\.(home|roost)|\.[0-9a-f]{8}(\/up)*\/work(\/|$)/
/** The files that tell the dynamic loader where libraries are. */
const LOADER_FILES = ['/etc/ld.so.cache', '/etc/ld.so.preload']
/** These limits leave room for the isolator's prefixes and arguments. */
const PATH_BYTES_MAX = 1_024
const NAME_BYTES_MAX = 255
const DEPTH_MAX = 32

/**
 * Returns whether an isolated unit's files may appear at a path that its submitter chose. They must hide nothing. The
 * isolator runs programs in the view before it drops privileges, so it must not find programs or libraries there either.
 */
export function isFreeMountPoint(path: string, imageRoot?: string): boolean {
  if (!isPlain(path) || isSystemDirectory(path) || UNIT_PATHS.test(path)) return false
  // The unit's socket may be in the daemon's temporary directory.
  if (isBelow(resolve(tmpdir()), path)) return false
  const used = [...SYSTEM_PATHS, '/usr/local', '/etc/resolv.conf', ...helperPath().split(':')]
  const reserved = [...OWN_PATHS, ...used.map((one) => resolve(one)), ...used.filter(existsSync).map(realPathOf)]
  if (reserved.some((other) => pathsOverlap(path, other)) || holdsLibraries(path)) return false
  return imageRoot === undefined || isFreeInImage(path, imageRoot)
}

function realPathOf(path: string): string {
  return realpathSync.native(path)
}

function isPlain(path: string): boolean {
  const names = path.split('/')
  const fits = Buffer.byteLength(path) <= PATH_BYTES_MAX && names.length <= DEPTH_MAX
  const areNamesValid = names.every(
    (name) => Buffer.byteLength(name) <= NAME_BYTES_MAX && !/[\p{Cc}\p{Cs}]/u.test(name),
  )
  return path === resolve(path) && fits && areNamesValid
}

function holdsLibraries(path: string): boolean {
  const files = LOADER_FILES.filter(existsSync).map((file) => `\0${readFileSync(file, 'utf8')}`)
  return files.some((text) => ['\0', '\n', '\t', ' ', ':'].some((before) => text.includes(`${before}${path}/`)))
}

/** Returns whether a path is missing from an image or is an empty directory there, without following links. */
function isFreeInImage(path: string, imageRoot: string): boolean {
  let current = imageRoot
  for (const name of path.split('/').slice(1)) {
    current = `${current}/${name}`
    const stats = lstatSync(current, { throwIfNoEntry: false })
    if (!stats?.isDirectory()) return stats === undefined
  }
  return readdirSync(current).length === 0
}
