import { spawnSync } from 'node:child_process'
import { existsSync, globSync, realpathSync } from 'node:fs'
import { machine } from 'node:os'
import { basename, dirname, join } from 'node:path'
import type { UnitGpu } from '../../protocol/index.ts'
import type { HostMount } from '../isolation/index.ts'
import { findProgram } from '../system/index.ts'

/** The parts of the host that a program needs to use a GPU. Some may not exist. */
export interface DriverFiles {
  readonly devices: readonly HostMount[]
  /** Libraries, programs and data. */
  readonly files: readonly HostMount[]
  /** Further names of libraries. */
  readonly links?: readonly (readonly [target: string, link: string])[]
  readonly env?: readonly (readonly [name: string, value: string])[]
  readonly groups?: readonly number[]
}

export const WSL_PATH = '/usr/lib/wsl'

const MULTIARCH_PATH = `/usr/lib/${machine()}-linux-gnu`
const LIBRARY_PATHS = [
  `${WSL_PATH}/lib`,
  MULTIARCH_PATH,
  `${MULTIARCH_PATH}/nvidia`,
  `${MULTIARCH_PATH}/tegra`,
  '/usr/lib64',
  '/usr/lib',
  '/run/opengl-driver/lib',
]
/** How long ldconfig may take to print its cache. It needs milliseconds, and the daemon waits for it. */
const LDCONFIG_MS = 2_000

/** The device files that all users of a driver need. Under WSL2, /dev/dxg is the only one. */
const CONTROL_FILES = {
  nvidia: ['/dev/nvidiactl', '/dev/nvidia-uvm', '/dev/nvidia-uvm-tools', '/dev/nvidia-modeset', '/dev/dxg'],
  amd: ['/dev/kfd'],
} as const
/** The device files of a Jetson, which has one GPU. */
const JETSON_FILES = '/dev/{nvmap,nvhost-*,nvgpu/igpu0/*,nvsciipc,host1x-fence,dri/renderD*}'

/** The libraries that must match the kernel driver's version, and which images therefore leave out. */
const DRIVER_LIBRARIES = 'lib{cuda,cudadebugger,nvcuvid,nvoptix,dxcore,nvidia-*,*_nvidia}.so*'
/** The files through which EGL, Vulkan, OpenCL and OptiX find the driver. */
const VENDOR_FILES = [
  '{/etc,/usr/share}/{glvnd/egl_vendor.d,egl/egl_external_platform.d,vulkan/{icd,implicit_layer}.d}/*nvidia*.json',
  '/etc/OpenCL/vendors/nvidia.icd',
  '/usr/share/nvidia/nvoptix.bin',
]

/** Looks for a GPU's driver in the usual places, for hosts without a CDI specification. */
export function searchDriverFiles({ vendor, files }: UnitGpu): DriverFiles {
  const devices = [...CONTROL_FILES[vendor], ...files]
  if (vendor === 'amd') return { devices: devices.map(atSamePath), files: [] }
  const isJetson = existsSync('/dev/nvmap')
  const cuda = findFile('libcuda.so.1', 'LD_LIBRARY_PATH', LIBRARY_PATHS) ?? findCachedCuda()
  const directories = new Set(cuda === undefined ? [] : [dirname(realpathSync(cuda)), dirname(cuda)])
  const libraries = [...directories].flatMap((cwd) => {
    const pattern = isJetson && /\/(nvidia|tegra)$/.test(cwd) ? 'lib*.so*' : DRIVER_LIBRARIES
    return globSync(pattern, { cwd }).map((name) => join(cwd, name))
  })
  return {
    devices: [...devices, ...(isJetson ? globSync(JETSON_FILES) : [])].map(atSamePath),
    files: [...globSync(VENDOR_FILES), ...libraries].map(atSamePath),
  }
}

export function findNvidiaSmi(): string | undefined {
  return findFile('nvidia-smi', 'PATH', [`${WSL_PATH}/lib`])
}

export function isLibrary(path: string): boolean {
  return /^lib.+\.so(\.\d+)*$/.test(basename(path))
}

export function atSamePath(path: string): HostMount {
  return { source: path, path }
}

/** Looks for a file in the search path that one of the daemon's variables holds, and then in other directories. */
function findFile(name: string, variable: string, others: readonly string[]): string | undefined {
  const listed = (process.env[variable] ?? '').split(':').filter((path) => path.startsWith('/'))
  return [...listed, ...others].map((directory) => join(directory, name)).find(existsSync)
}

/** Returns the 64-bit libcuda in the dynamic loader's cache, which covers the directories that ld.so.conf adds. */
export function findCachedCuda(ldconfig = findProgram('ldconfig')): string | undefined {
  const listing = ldconfig && spawnSync(ldconfig, ['-p'], { encoding: 'utf8', timeout: LDCONFIG_MS }).stdout
  const paths = Array.from((listing ?? '').matchAll(/^\tlibcuda\.so\.1 \(.*64.*\) => (.+)$/gm), ([, path = '']) => path)
  return paths.find(existsSync)
}
