import { existsSync } from 'node:fs'
import type { UnitGpu, UnitOrder } from '../../protocol/index.ts'
import { GPU_DRIVER_PATH } from '../isolation/index.ts'
import type { Confinement } from '../unit-directory.ts'

/** How a unit is confined. Undefined for a unit that sees the host. */
type Confined = Pick<Confinement, 'image' | 'gpuAccess'> | undefined

/** The variables that select GPUs. ROCm applies all three, so a stray one would hide an allocated device. */
const SELECTING: ReadonlySet<string> = new Set(['CUDA_VISIBLE_DEVICES', 'ROCR_VISIBLE_DEVICES', 'HIP_VISIBLE_DEVICES'])

/** Adds a unit's GPUs and their driver to its confinement, which must already have its image. */
export async function withGpuAccess(confinement: Confinement, { devices }: UnitOrder): Promise<Confinement> {
  const gpus = devices ?? confinement.unallocatedGpus ?? []
  if (gpus.length === 0) return confinement
  const { planGpuAccess } = await import('../gpu-drivers/index.ts')
  const { user, image } = confinement
  const gpuAccess = planGpuAccess(gpus, image?.root)
  const groups = [...(user?.groups ?? []), ...gpuAccess.groups]
  return { ...confinement, gpuAccess, ...(user && { user: { ...user, groups } }) }
}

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
  const kept = Object.fromEntries(
    Object.entries({ ...confined?.gpuAccess?.env, ...env }).filter(([name]) => !SELECTING.has(name)),
  )
  if (!devices) return kept
  if (devices.length === 0) {
    const own = gpus ? kept : env
    const selectsItself = Object.keys(own).some((name) => SELECTING.has(name))
    return {
      CUDA_VISIBLE_DEVICES: '',
      ROCR_VISIBLE_DEVICES: '',
      ...(!selectsItself && { HIP_VISIBLE_DEVICES: '' }),
      ...own,
    }
  }
  const { nvidia, amd } = Object.groupBy(devices, ({ vendor }) => vendor)
  const sharedBytes = devices[0]?.sharedBytes
  const has = (directory: string): boolean | undefined =>
    confined?.gpuAccess?.mounts.some(({ path }) => path.startsWith(`${GPU_DRIVER_PATH}/${directory}/`))
  const extended = (name: string, directory: string): Record<string, string> => ({
    [name]: [kept[name], `${GPU_DRIVER_PATH}/${directory}`].filter(Boolean).join(':'),
  })
  return {
    ...kept,
    ROOST_GPUS: String(devices.length),
    ...(sharedBytes && { ROOST_GPU_MEMORY: String(sharedBytes) }),
    // By default CUDA numbers the fastest card first, unlike nvidia-smi.
    ...(nvidia && { CUDA_VISIBLE_DEVICES: selectorsOf(nvidia, confined), CUDA_DEVICE_ORDER: 'PCI_BUS_ID' }),
    // HIP counts among the devices that ROCR leaves visible. Ray refuses to start with ROCR's variable alone.
    ...(amd && { ROCR_VISIBLE_DEVICES: selectorsOf(amd, confined), HIP_VISIBLE_DEVICES: [...amd.keys()].join(',') }),
    ...(((nvidia && confined) || has('bin')) && extended('PATH', 'bin')),
    ...(((nvidia && confined?.image) || has('lib')) && extended('LD_LIBRARY_PATH', 'lib')),
  }
}

/** Lists devices for a driver. It skips the cards whose files a unit cannot open, and numbers the rest from 0. */
function selectorsOf(devices: readonly UnitGpu[], confined: Confined): string {
  const isRenumbered = ({ selector, files }: UnitGpu): boolean =>
    confined !== undefined && /^\d+$/.test(selector) && files.some(existsSync)
  return devices.map((device, position) => (isRenumbered(device) ? position : device.selector)).join(',')
}
