import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { UnitGpu } from '../../protocol/index.ts'
import { GPU_DRIVER_PATH, isBelow, SYSTEM_PATHS, type GpuAccess, type HostMount } from '../isolation/index.ts'
import { cdiFilesOf, readCdiSpecs } from './cdi.ts'
import { atSamePath, findNvidiaSmi, isLibrary, searchDriverFiles, WSL_PATH, type DriverFiles } from './driver-files.ts'

/** The directories in which GPU libraries look up the topology and, on WSL2 and NixOS, the rest of the driver. */
const SHARED_DIRECTORIES = [
  '/sys/bus',
  '/sys/class',
  '/sys/dev',
  '/sys/devices',
  '/sys/firmware/devicetree',
  '/sys/module',
  WSL_PATH,
  '/run/opengl-driver',
]
/** The owner's displays, cameras, sound and buses. Vendors list them, but computing and headless rendering need none. */
const PRIVATE_DEVICE =
  /^\/dev\/(dri\/card|fb\d|tegra_dc|video|media|v4l-|snd|i2c|capture-|nvhost-(ctrl-)?(vi\d*\b|isp|nvcsi))|camera/
/** The paths that isolation provides itself, and firmware, which only the kernel reads. */
const SKIPPED_PATH = /^\/(dev|proc|sys|tmp|var\/tmp|(usr\/)?lib\/firmware)(\/|$)|^\/(var|run)?$/
/** The groups to which distributions give GPUs. Any other may guard files too. */
const DEVICE_GROUPS = /^(?:video|render):[^:]*:(\d+):/gm
/** How many mounts the files at fixed paths may add to a container. Each slows its start, and bubblewrap has a limit. */
const MOUNTS_COUNT_MAX = 500

/** Plans how an isolated unit gets its GPUs and their driver. `imageRoot` is set for a container. */
export function planGpuAccess(
  gpus: readonly UnitGpu[],
  imageRoot: string | undefined,
  specs = readCdiSpecs().specs,
): GpuAccess {
  const drivers = gpus.map((gpu) => cdiFilesOf(specs, gpu) ?? searchDriverFiles(gpu))
  const own = gpus.flatMap(({ files }) => files).map(atSamePath)
  const named = drivers
    .flatMap((driver) => driver.devices)
    .filter(({ path }) => path.startsWith('/dev/') && !PRIVATE_DEVICE.test(path))
  const devices = existing([...own, ...named])
  // A socket would lead to a service of the host.
  const files = existing(drivers.flatMap((driver) => driver.files)).filter(({ source }) => !statSync(source).isSocket())
  const smi = gpus.some(({ vendor }) => vendor === 'nvidia') ? findNvidiaSmi() : undefined
  const {
    programs = [],
    libraries = [],
    data = [],
  } = Object.groupBy(files, ({ path }) =>
    isLibrary(path) ? 'libraries' : /\/s?bin$/.test(dirname(path)) ? 'programs' : 'data',
  )
  const seesLibraries = imageRoot === undefined && libraries.every(({ source }) => /^(\/usr)?\/lib/.test(source))
  const searched = [
    ...inDriverDirectory('bin', [...(smi === undefined ? [] : [atSamePath(smi)]), ...programs]),
    ...(seesLibraries ? [] : inDriverDirectory('lib', withAliases(libraries, drivers))),
  ]
  const shared = existing(SHARED_DIRECTORIES.map(atSamePath))
  // Vendor files can name a library by its full path.
  const fixed = [...data, ...libraries].filter(
    ({ path }) => !SKIPPED_PATH.test(path) && ![...shared, ...data].some((other) => isBelow(dirname(path), other.path)),
  )
  const placed = imageRoot === undefined ? fixed.filter(isOutsideSystem) : fitIntoImage(fixed, imageRoot)
  const readOnly = existing([...searched, ...placed]).map(({ source, path }) => ({
    source: realpathSync(source),
    path,
  }))
  return {
    mounts: [...devices.map((device) => ({ ...device, isDevice: true })), ...shared, ...readOnly],
    env: Object.fromEntries(drivers.flatMap(({ env = [] }) => env)),
    groups: [...new Set([...groupsOf(devices), ...drivers.flatMap(({ groups = [] }) => groups)])].filter(
      (id) => id > 0,
    ),
  }
}

/** Keeps the last mount at each path whose source exists. */
function existing(mounts: readonly HostMount[]): HostMount[] {
  const found = mounts.filter(({ source }) => source.startsWith('/') && existsSync(source))
  return [...new Map(found.map((mount) => [mount.path, mount])).values()]
}

function inDriverDirectory(name: string, mounts: readonly HostMount[]): HostMount[] {
  return mounts.map(({ source, path }) => ({ source, path: `${GPU_DRIVER_PATH}/${name}/${basename(path)}` }))
}

/** Adds the names by which programs load libraries, which a container runtime would get from ldconfig and hooks. */
function withAliases(libraries: readonly HostMount[], drivers: readonly DriverFiles[]): HostMount[] {
  // The 32-bit libraries have the same names. On Red Hat they are in /usr/lib, and lose to those in /usr/lib64.
  const native = libraries
    .filter(({ source }) => !/\/(lib32|i386-linux-gnu)\//.test(source))
    .sort((one, other) => Number(one.source.includes('/lib64/')) - Number(other.source.includes('/lib64/')))
  const sources = new Map(native.map(({ source, path }) => [basename(path), source]))
  const targets = new Set([...sources.values()].map((source) => realpathSync(source)))
  for (const directory of new Set(native.map(({ source }) => dirname(source))))
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const link = join(directory, entry.name)
      if (entry.isSymbolicLink() && existsSync(link) && targets.has(realpathSync.native(link)))
        sources.set(entry.name, link)
    }
  const links = drivers.flatMap((driver) => driver.links ?? [])
  // The second pass resolves links to links.
  for (const [target, link] of [...links, ...links]) {
    const source = sources.get(basename(target))
    if (source !== undefined && isLibrary(link)) sources.set(basename(link), source)
  }
  return Array.from(sources, ([path, source]) => ({ source, path }))
}

function isOutsideSystem({ path }: HostMount): boolean {
  return !SYSTEM_PATHS.some((system) => isBelow(path, system))
}

/**
 * Selects the mounts that an image has room for. The directories above each are mounted entry by entry (image-tree.ts),
 * and a link among them would be hidden.
 */
function fitIntoImage(mounts: readonly HostMount[], imageRoot: string): HostMount[] {
  const opened = new Set<string>()
  const fitting: HostMount[] = []
  let leftCount = MOUNTS_COUNT_MAX
  for (const mount of mounts) {
    const parents = Array.from(mount.path.matchAll(/(?<=.)\//g), ({ index }) => mount.path.slice(0, index))
    let count = 1
    for (const parent of parents.filter((path) => !opened.has(path))) {
      const stats = lstatSync(imageRoot + parent, { throwIfNoEntry: false })
      if (stats) count += stats.isDirectory() ? readdirSync(imageRoot + parent).length : Infinity
      if (count > leftCount) break
    }
    if (count > leftCount) continue
    leftCount -= count
    for (const parent of parents) opened.add(parent)
    fitting.push(mount)
  }
  return fitting
}

/** Returns the groups that a user needs to open these devices. */
function groupsOf(devices: readonly HostMount[]): number[] {
  const restricted = devices.map(({ source }) => statSync(source)).filter(({ mode }) => (mode & 0o066) === 0o060)
  if (restricted.length === 0 || !existsSync('/etc/group')) return []
  const allowed = Array.from(readFileSync('/etc/group', 'utf8').matchAll(DEVICE_GROUPS), ([, id]) => Number(id))
  return allowed.filter((id) => restricted.some(({ gid }) => gid === id))
}
