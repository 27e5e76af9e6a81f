import { constants, existsSync } from 'node:fs'
import { access, mkdir, rmdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { CgroupDriver } from './cgroup.ts'
import { membersOf, readGroupFile, tryToWrite } from './group-file.ts'
import { CgroupV1Driver, V1_CONTROLLERS, type V1Bases, type V1Controller } from './version-1.ts'
import { CgroupV2Driver } from './version-2.ts'

/**
 * The result of probing cgroup support. Groups are created below the daemon's own, so that its limits also apply to
 * units and an unprivileged daemon can use a delegated subtree. Write access is tested, because it depends on
 * permissions, namespaces and mounts.
 */

interface FoundCgroups {
  /** Undefined if cgroups are unavailable. */
  readonly driver: CgroupDriver | undefined
  /** Messages that describe the missing features. */
  readonly missing: readonly string[]
}

/** The parent group of all units, below the daemon's group. */
const UNITS_NAME = 'roost-units'
/** The leaf that the daemon moves into, because v2 allows processes only in leaves. */
const DAEMON_NAME = 'roost-daemon'
/** The leaf for the process that keeps a separately delegated group in existence. */
const IDLE_NAME = 'roost-idle'

interface CgroupFiles {
  /** The contents of `/proc/self/mountinfo`. */
  readonly mounts: string
  /** The contents of `/proc/self/cgroup`. */
  readonly memberships: string
}

export async function findCgroups(places: CgroupFiles | undefined = readCgroupFiles()): Promise<FoundCgroups> {
  if (places === undefined) return { driver: undefined, missing: ['this system has no control groups'] }
  const trees = treesOf(places)
  // A service names another group, relative to the daemon's, that is delegated to it (see node/service/systemd-units.ts).
  const delegated = process.env['ROOST_CGROUP']
  delete process.env['ROOST_CGROUP']
  for (const [name, own] of trees) {
    if (!delegated) break
    const group = join(own, delegated)
    if (existsSync(group)) trees.set(name, group)
    // Controllers in the service's own v2 group would keep it from restarting.
    else if (name === '') trees.delete(name)
    if (name === '') await moveMembers(group, IDLE_NAME).catch(() => undefined)
  }
  const v1 = await findVersion1(trees)
  const v2Directory = trees.get('')
  // If both versions are mounted, v1 has the controllers and v2 usually has none.
  const driver = v1 ?? (v2Directory === undefined ? undefined : await findVersion2(v2Directory))
  if (driver === undefined)
    return {
      driver,
      missing: ['cannot create control groups; run as root, or as a service (`roost service install`)'],
    }
  const features = ['memory', 'cpu', 'processes', 'freeze'] as const
  return {
    driver,
    missing: features
      .filter((feature) => !driver.features.has(feature))
      .map((feature) => `no cgroup controller for ${feature}`),
  }
}

function readCgroupFiles(): CgroupFiles | undefined {
  const mounts = readGroupFile('/proc/self/mountinfo')
  const memberships = readGroupFile('/proc/self/cgroup')
  return mounts === undefined || memberships === undefined ? undefined : { mounts, memberships }
}

/** Maps each controller to the directory of this process's group. The key for v2 is the empty string. */
export function treesOf({ mounts, memberships }: CgroupFiles): Map<string, string> {
  const paths = new Map<string, string>()
  for (const line of memberships.split('\n')) {
    const [, names, path] = /^\d+:([^:]*):(.*)$/.exec(line) ?? []
    if (names !== undefined && path !== undefined) for (const name of names.split(',')) paths.set(name, path)
  }
  const trees = new Map<string, string>()
  for (const line of mounts.split('\n')) {
    // proc(5): id, parent, device, root, mount point, options, optional fields, `-`, type, source, super options.
    const [before = '', after = ''] = line.split(' - ')
    const [, , , root = '', mountPoint = ''] = before.split(' ')
    const [type, , options = ''] = after.split(' ')
    const names = type === 'cgroup2' ? [''] : type === 'cgroup' ? options.split(',') : []
    for (const name of names) {
      const path = paths.get(name)
      // Skip mount points with escaped characters such as spaces; the shim does not decode them.
      if (path === undefined || trees.has(name) || mountPoint.includes('\\')) continue
      const below = root === '/' ? path : path === root || path.startsWith(`${root}/`) ? path.slice(root.length) : '/'
      trees.set(name, join(mountPoint, below).replace(/\/$/, ''))
    }
  }
  return trees
}

async function findVersion1(trees: ReadonlyMap<string, string>): Promise<CgroupDriver | undefined> {
  const bases: Partial<Record<V1Controller, string>> = {}
  for (const controller of V1_CONTROLLERS) {
    const own = trees.get(controller)
    const base = own && join(own, UNITS_NAME)
    if (base && (await canCreateGroups(base))) bases[controller] = base
  }
  return bases.freezer || bases.memory || bases.pids ? new CgroupV1Driver(bases as V1Bases) : undefined
}

async function findVersion2(own: string): Promise<CgroupDriver | undefined> {
  const divided = basename(own) === DAEMON_NAME ? dirname(own) : own
  const base = join(divided, UNITS_NAME)
  if (!(await canCreateGroups(base)) || !(await canWrite(join(divided, 'cgroup.procs')))) return undefined
  if (divided === own) await moveToLeaf(own)
  for (const directory of [divided, base])
    for (const controller of ['memory', 'cpu', 'pids'])
      await tryToWrite(join(directory, 'cgroup.subtree_control'), `+${controller}`)
  return new CgroupV2Driver(base)
}

/** Moves the daemon into a leaf if it is its group's only member. The root group may have both members and children. */
async function moveToLeaf(own: string): Promise<void> {
  const isTop = readGroupFile(join(own, 'cgroup.type')) === undefined
  const members = membersOf(own)
  if (isTop || members.length !== 1 || members[0] !== process.pid) return
  await moveMembers(own, DAEMON_NAME)
}

async function moveMembers(group: string, leafName: string): Promise<void> {
  const leaf = join(group, leafName)
  await ensureDirectory(leaf)
  for (const pid of membersOf(group)) await tryToWrite(join(leaf, 'cgroup.procs'), pid)
}

/** Checks write access. Moving a process requires it in the common ancestor of the two groups. */
async function canWrite(file: string): Promise<boolean> {
  try {
    await access(file, constants.W_OK)
    return true
  } catch {
    return false
  }
}

/** Tests whether groups can be created below `base`, creating it if needed. All daemons on a machine share it. */
async function canCreateGroups(base: string): Promise<boolean> {
  const trial = join(base, `trial-${process.pid}-${performance.now()}`)
  try {
    await ensureDirectory(base)
    await mkdir(trial)
    await rmdir(trial)
    return true
  } catch {
    return false
  }
}

async function ensureDirectory(directory: string): Promise<void> {
  try {
    await mkdir(directory)
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'EEXIST') throw thrown
  }
}
