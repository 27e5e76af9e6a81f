import { existsSync, readdirSync, realpathSync } from 'node:fs'
import { machine } from 'node:os'
import { dirname, join } from 'node:path'
import type { UnitGpu, UnitOrder } from '../../protocol/index.ts'
import type { HostMount } from '../isolation/index.ts'

/** How a unit is confined. Undefined for a unit that sees the host. */
type Confined = { readonly image?: unknown } | undefined

/** Where isolated units find the host's NVIDIA driver. */
const DRIVER_PATH = '/run/gpu-driver'
const WSL_PATH = '/usr/lib/wsl'

/** The variables that select GPUs. ROCm applies all three, so a stray one would hide an allocated device. */
const SELECTING: ReadonlySet<string> = new Set(['CUDA_VISIBLE_DEVICES', 'ROCR_VISIBLE_DEVICES', 'HIP_VISIBLE_DEVICES'])

/** The device files that all users of a driver need. Under WSL2, /dev/dxg is the only one. */
const CONTROL_FILES = {
  nvidia: ['/dev/nvidiactl', '/dev/nvidia-uvm', '/dev/nvidia-uvm-tools', '/dev/dxg'],
  amd: ['/dev/kfd'],
} as const

/** The directories in which GPU libraries look up the topology and, on WSL2 and NixOS, the rest of the driver. */
const SHARED_DIRECTORIES = [
  '/sys/bus',
  '/sys/class',
  '/sys/dev',
  '/sys/devices',
  '/sys/module',
  WSL_PATH,
  '/run/opengl-driver',
]

/** The libraries that must match the kernel driver's version, and which images therefore leave out. */
const DRIVER_LIBRARY = /^lib(cuda|cudadebugger|nvcuvid|nvoptix|dxcore|nvidia-[\w-]+)\.so/

/**
 * Adds the variables that select a unit's GPUs to its environment. A job that requests GPUs cannot override them; on a
 * cluster, those of the batch system apply.
 */
export function withGpuVariables(
  env: Record<string, string>,
  { gpus, devices }: Pick<UnitOrder, 'gpus' | 'devices'>,
  confined: Confined,
): Record<string, string> {
  if (!gpus && !devices) return env
  const kept = Object.fromEntries(Object.entries(env).filter(([name]) => !SELECTING.has(name)))
  if (!devices) return kept
  if (devices.length === 0) return { CUDA_VISIBLE_DEVICES: '', ROCR_VISIBLE_DEVICES: '', ...(gpus ? kept : env) }
  const { nvidia, amd } = Object.groupBy(devices, ({ vendor }) => vendor)
  const sharedBytes = devices[0]?.sharedBytes
  const extended = (name: string, directory: string): Record<string, string> => ({
    [name]: [env[name], `${DRIVER_PATH}/${directory}`].filter(Boolean).join(':'),
  })
  return {
    ...kept,
    ROOST_GPUS: String(devices.length),
    ...(sharedBytes && { ROOST_GPU_MEMORY: String(sharedBytes) }),
    // By default CUDA numbers the fastest card first, unlike nvidia-smi.
    ...(nvidia && { CUDA_VISIBLE_DEVICES: selectorsOf(nvidia, confined), CUDA_DEVICE_ORDER: 'PCI_BUS_ID' }),
    ...(amd && { ROCR_VISIBLE_DEVICES: selectorsOf(amd, confined) }),
    ...(nvidia && confined && extended('PATH', 'bin')),
    ...(nvidia && confined?.image !== undefined && extended('LD_LIBRARY_PATH', 'lib')),
  }
}

/** Lists devices for a driver. It skips the cards whose files a unit cannot open, and numbers the rest from 0. */
function selectorsOf(devices: readonly UnitGpu[], confined: Confined): string {
  const isRenumbered = ({ selector, files }: UnitGpu): boolean =>
    confined !== undefined && /^\d+$/.test(selector) && files.some(existsSync)
  return devices.map((device, position) => (isRenumbered(device) ? position : device.selector)).join(',')
}

/** Returns the host files that an isolated unit needs to use its GPUs. */
export function gpuMountsOf({ devices = [] }: Pick<UnitOrder, 'devices'>, confined: Confined): HostMount[] {
  if (devices.length === 0) return []
  const files = new Set(devices.flatMap((device) => [...CONTROL_FILES[device.vendor], ...device.files]))
  const mounts = [
    ...[...files].map((path) => ({ source: path, path, isDevice: true })),
    ...SHARED_DIRECTORIES.map((path) => ({ source: path, path })),
    ...(devices.some(({ vendor }) => vendor === 'nvidia') ? nvidiaDriver(confined) : []),
  ]
  return mounts.filter(({ source }) => existsSync(source))
}

function nvidiaDriver(confined: Confined): HostMount[] {
  const smi = findFile('nvidia-smi', 'PATH', [`${WSL_PATH}/lib`])
  const libraries = confined?.image === undefined ? [] : [...findDriverLibraries()]
  return [
    ...(smi === undefined ? [] : [{ source: smi, path: `${DRIVER_PATH}/bin/nvidia-smi` }]),
    ...libraries.map(([name, source]) => ({ source, path: `${DRIVER_PATH}/lib/${name}` })),
  ]
}

/** Returns the paths of the driver's libraries by file name. They are next to libcuda, or to the file it links to. */
function findDriverLibraries(): ReadonlyMap<string, string> {
  const usual = [
    `${WSL_PATH}/lib`,
    `/usr/lib/${machine()}-linux-gnu`,
    '/usr/lib64',
    '/usr/lib',
    '/run/opengl-driver/lib',
  ]
  const cuda = findFile('libcuda.so.1', 'LD_LIBRARY_PATH', usual)
  const libraries = new Map<string, string>()
  for (const directory of cuda === undefined ? [] : [dirname(realpathSync(cuda)), dirname(cuda)])
    for (const name of readdirSync(directory)) if (DRIVER_LIBRARY.test(name)) libraries.set(name, join(directory, name))
  return libraries
}

/** Looks for a file in the search path that one of the daemon's variables holds, and then in other directories. */
function findFile(name: string, variable: string, others: readonly string[]): string | undefined {
  const listed = (process.env[variable] ?? '').split(':').filter((path) => path.startsWith('/'))
  return [...listed, ...others].map((directory) => join(directory, name)).find(existsSync)
}
