import type { Host } from '../../overlay/contract/index.ts'
import { RoostError, type GpuDevice } from '../../overlay/index.ts'
import { GpuMonitor, type GpuSettings, type GpuTester } from '../execution/index.ts'
import type { GridClaims, UnitOrder } from '../protocol/index.ts'

/** Starts tracking this machine's GPUs. Returns undefined if the host does not measure them. */
export function monitorGpus(
  { gpus: machine, nodes, self }: Host,
  running: () => readonly { readonly order: UnitOrder }[],
  {
    settings,
    tester,
    otherGrids,
  }: {
    readonly otherGrids: () => readonly GridClaims[]
    readonly settings: GpuSettings
    readonly tester: GpuTester | undefined
  },
): GpuMonitor | undefined {
  if (!machine) return undefined
  return new GpuMonitor({
    ...settings,
    machine,
    tester,
    attributes: () => nodes.get(self)?.attributes ?? {},
    isAllocatedElsewhere: (id) => otherGrids().some(({ units }) => units.some(({ gpus }) => gpus?.[id])),
    allocated: () => running().flatMap(({ order }) => order.devices ?? []),
  })
}

/** Reads the GPU settings. By default, a node offers the GPUs that its own environment lets it see. */
export function readGpuSettings(
  { gpus, hideGpus = true, testGpus = true }: Host['config'],
  env: NodeJS.ProcessEnv,
): GpuSettings {
  if (typeof hideGpus !== 'boolean')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.hideGpus must be true or false')
  if (typeof testGpus !== 'boolean')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.testGpus must be true or false')
  if (gpus !== undefined && typeof gpus !== 'boolean' && !isDeviceList(gpus))
    throw new RoostError(
      'CONFIG_MALFORMED',
      'plugins.aem.gpus must be true, false or a list of devices, such as [0, 2]',
      {
        hint: '`roost top` lists the devices',
      },
    )
  const isOffered = ({ id, vendor, index, uuid }: GpuDevice): boolean => {
    if (typeof gpus === 'boolean') return gpus
    const visible = env[vendor === 'amd' ? 'ROCR_VISIBLE_DEVICES' : 'CUDA_VISIBLE_DEVICES']
    const names = gpus?.map(String) ?? visible?.split(/\s*,\s*/)
    return (
      names?.some((name) => name === id || name === String(index) || (name !== '' && uuid?.startsWith(name))) ?? true
    )
  }
  return { isOffered, hidesDevices: hideGpus, withholdsFaulty: testGpus }
}

function isDeviceList(value: unknown): value is readonly (string | number)[] {
  return Array.isArray(value) && value.every((name) => /^(\d+(\.\d+)?|amd\d+|(GPU|MIG)-.+)$/.test(String(name)))
}
