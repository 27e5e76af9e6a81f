import { realpathSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { isBelow, SYSTEM_PATHS, type SharedMount } from '../../execution/index.ts'
import { leadsIntoVolume } from '../../data/disk/index.ts'

/** The real paths of the directories that jobs never see. Parts of a home can be shared, but nothing next to keys. */
export interface PrivatePaths {
  readonly keys: readonly string[]
  readonly homes: readonly string[]
  /** The keytabs, as configured. They can be replaced, so they are resolved at each use. */
  readonly keytabs?: readonly string[]
}

/** A shared path with its current target, or the reason why jobs do not get it. */
export type SharedPath = SharedMount & { readonly problem?: string }

/** Units have their own versions of these, and the host's hold its processes, devices and control sockets. */
const RESERVED_TREES = ['/proc', '/sys', '/dev', '/run/user', '/var/tmp']

export function findPrivatePaths(keyDirs: readonly string[]): PrivatePaths {
  const real = (paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? (realPathOf(path) ?? resolve(path)) : []))
  // System accounts have homes such as / and /usr/sbin.
  const system = real(['/', '/usr/bin', '/usr/sbin', ...SYSTEM_PATHS])
  return {
    keys: real(keyDirs),
    homes: real([process.env['HOME'], accountHome()]).filter((home) => !system.includes(home)),
  }
}

/** Resolves and checks shared paths. It runs for each unit, because links and mounts change. */
export function resolveShares(
  entries: readonly (readonly [string, 'read' | 'write'])[],
  hidden: PrivatePaths,
): SharedPath[] {
  if (entries.length === 0) return []
  const keytabs = (hidden.keytabs ?? []).map(realLocationOf)
  const shares = entries.map(([path, access]) => ({
    path,
    source: realPathOf(path) ?? '',
    isWritable: access === 'write',
  }))
  return shares.map((share) => {
    const problem = problemOf(share, { ...hidden, keytabs }) ?? nestingProblem(share, shares)
    return { ...share, ...(problem !== undefined && { problem }) }
  })
}

/** Returns the mounts for the usable paths, parents first. A link is mounted at its target and under its own name. */
export function mountsOf(shares: readonly SharedPath[]): SharedMount[] {
  const usable = shares.filter(({ problem }) => problem === undefined)
  const visible = [...SYSTEM_PATHS, ...usable.map(({ source }) => source)]
  return [
    ...usable.map((share) => ({ ...share, path: share.source })),
    ...usable.filter(({ path }) => !visible.some((directory) => isBelow(path, directory))),
  ].toSorted((one, other) => one.path.length - other.path.length)
}

function problemOf(
  { source, path: written }: SharedMount,
  { keys, homes, keytabs }: Required<PrivatePaths>,
): string | undefined {
  if (source === '' && leadsIntoVolume(written)) return 'it is in a mounted volume; jobs get volumes with --mount'
  if (source === '') return "it does not exist, or the daemon's user cannot reach it"
  const contains = (path: string): boolean => source === '/' || isBelow(path, source)
  const overlaps = (path: string): boolean => contains(path) || isBelow(source, path)
  const keyDir = keys.find(overlaps)
  if (keyDir !== undefined) return `it would expose roost's keys and data in ${keyDir}`
  const home = homes.find(contains)
  if (home !== undefined) return `it would expose the whole home directory ${home}`
  const keytab = keytabs.find(contains)
  if (keytab !== undefined) return `it would expose the keytab ${keytab}`
  const reserved = RESERVED_TREES.find(overlaps) ?? ['/tmp', realPathOf(tmpdir()) ?? '/tmp'].find(contains)
  return reserved && `jobs cannot use this machine's ${reserved}`
}

/** A job could replace a path inside a writable one with a link to anywhere. */
function nestingProblem(share: SharedMount, all: readonly SharedMount[]): string | undefined {
  const parts = share.path.split('/')
  const parents = parts.slice(2).flatMap((_, index) => realPathOf(parts.slice(0, index + 2).join('/')) ?? [])
  const outer = all.find(
    (other) =>
      other !== share &&
      other.isWritable &&
      other.source !== '' &&
      [share.source, ...parents].some((path) => isBelow(path, other.source)),
  )
  return outer && `${share.path} is inside ${outer.path}, which jobs can change`
}

/** Resolves the links in an absolute path, as far as it exists. */
export function realLocationOf(path: string): string {
  return realPathOf(path) ?? (path === '/' ? path : join(realLocationOf(dirname(path)), basename(path)))
}

function realPathOf(path: string): string | undefined {
  try {
    return leadsIntoVolume(resolve(path)) ? undefined : realpathSync.native(path)
  } catch {
    return undefined
  }
}

function accountHome(): string | undefined {
  try {
    return userInfo().homedir
  } catch {
    // The user has no account entry, as is common in containers.
    return undefined
  }
}
