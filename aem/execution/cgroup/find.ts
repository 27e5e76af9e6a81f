import { execFile } from 'node:child_process'
import { constants, existsSync } from 'node:fs'
import { access, mkdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { CgroupDriver } from './cgroup.ts'
import { membersOf, readGroupFile, removeGroup, tryToWrite } from './group-file.ts'
import { enterScope } from './systemd-scope.ts'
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
export const UNITS_NAME = 'roost-units'
/** The leaf that the daemon moves into, because v2 allows processes only in leaves. */
const DAEMON_NAME = 'roost-daemon'
/** The leaf for the process that keeps a separately delegated group in existence. */
const IDLE_NAME = 'roost-idle'
const MOVE_ROUNDS = 10
const AS_SERVICE = 'as a service (`roost service install`)'

export interface CgroupFiles {
  /** The contents of `/proc/self/mountinfo`. */
  readonly mounts: string
  /** The contents of `/proc/self/cgroup`. */
  readonly memberships: string
}

/** Probes cgroups. With `scopeName`, a daemon without a v2 group of its own moves to that systemd scope if it can. */
export async function findCgroups(
  places: CgroupFiles | undefined = readCgroupFiles(),
  scopeName?: string,
): Promise<FoundCgroups> {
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
  if (v1 || v2Directory === undefined) return describe(v1)
  const { group, problem } = await claimGroup(v2Directory, delegated ? undefined : scopeName)
  return describe(await findVersion2(group), problem)
}

/** Lists what a driver lacks. `problem` says why the daemon has no group of its own. */
function describe(driver: CgroupDriver | undefined, problem?: string): FoundCgroups {
  const features = ['memory', 'cpu', 'processes', 'freeze'] as const
  const missing = driver
    ? features
        .filter((feature) => !driver.features.has(feature))
        .map((feature) => `no cgroup controller for ${feature}`)
    : [`cannot create control groups${problem ? '' : `; run as root, or ${AS_SERVICE}`}`]
  if (problem !== undefined) missing.push(`${problem}; run roost ${AS_SERVICE}`)
  return { driver, missing }
}

export function readCgroupFiles(): CgroupFiles | undefined {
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

/** Returns the v2 group to create units below. If possible, the daemon moves so that this group has no members. */
async function claimGroup(own: string, scopeName?: string): Promise<{ group: string; problem?: string }> {
  if (basename(own) === DAEMON_NAME) return { group: dirname(own) }
  await undoThreadedMode(own)
  if (canEnableControllers(own)) return { group: own }
  try {
    const isOwned = membersOf(own).every(belongsToDaemon) && (await canWrite(join(own, 'cgroup.procs')))
    if (!isOwned && scopeName === undefined) return { group: own, problem: 'the daemon has no cgroup of its own' }
    const group = isOwned ? own : await enterScope(own, scopeName!, DAEMON_NAME)
    await moveMembers(group, DAEMON_NAME)
    return { group }
  } catch (thrown) {
    return { group: own, problem: (thrown as Error).message }
  }
}

async function findVersion2(group: string): Promise<CgroupDriver | undefined> {
  const base = join(group, UNITS_NAME)
  if (!(await canCreateGroups(base))) return undefined
  for (const directory of canEnableControllers(group) ? [group, base] : [])
    for (const controller of ['memory', 'cpu', 'pids'])
      await tryToWrite(join(directory, 'cgroup.subtree_control'), `+${controller}`)
  return (await canCreateGroups(base, enterBriefly)) ? new CgroupV2Driver(base) : undefined
}

/**
 * Checks that a group has no members, or is the root. Otherwise the kernel refuses `memory` but accepts `cpu` and `pids`
 * by switching the group to threaded mode, in which no process can enter its children.
 */
function canEnableControllers(group: string): boolean {
  return readGroupFile(join(group, 'cgroup.type')) === undefined || membersOf(group).length === 0
}

/** Repairs a group with members in which an older daemon has enabled controllers. */
async function undoThreadedMode(group: string): Promise<void> {
  const base = join(group, UNITS_NAME)
  if (readGroupFile(join(base, 'cgroup.type')) !== 'domain invalid') return
  for (const directory of [base, group]) await tryToWrite(join(directory, 'cgroup.subtree_control'), '-cpu -pids')
}

/** Checks whether a process is the daemon or its descendant, or has exited. Id 0 is outside the PID namespace. */
function belongsToDaemon(pid: number): boolean {
  if (pid === 0) return false
  if (pid === process.pid) return true
  const parent = /^PPid:\s*(\d+)/m.exec(readGroupFile(`/proc/${pid}/status`) ?? '')?.[1]
  return parent === undefined || belongsToDaemon(Number(parent))
}

/** Starts a process that enters a group as a unit would. Rejects if it cannot. */
async function enterBriefly(group: string): Promise<void> {
  await promisify(execFile)('/bin/sh', ['-c', 'echo 0 >"$0"', join(group, 'cgroup.procs')])
}

async function moveMembers(group: string, leafName: string): Promise<void> {
  const leaf = join(group, leafName)
  await ensureDirectory(leaf)
  // A member may fork before it is moved.
  for (let round = 0; round < MOVE_ROUNDS; round++)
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

/** Tests whether a group can be created below `base` and passes `check`. Creates `base`, which daemons may share. */
async function canCreateGroups(base: string, check?: (group: string) => Promise<void>): Promise<boolean> {
  const trial = join(base, `trial-${process.pid}-${performance.now()}`)
  try {
    await ensureDirectory(base)
    await mkdir(trial)
    await check?.(trial)
    return true
  } catch {
    return false
  } finally {
    await removeGroup(trial).catch(() => {})
  }
}

async function ensureDirectory(directory: string): Promise<void> {
  try {
    await mkdir(directory)
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'EEXIST') throw thrown
  }
}
