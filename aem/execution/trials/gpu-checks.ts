import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { PluginCheck } from '../../../overlay/contract/index.ts'
import type { GpuDevice } from '../../../overlay/index.ts'
import { cdiFilesOf, readCdiSpecs, searchDriverFiles } from '../gpu-drivers/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { isTrialIsolated, runTrial, TRIAL_MEMBER, type TrialHost } from './trial.ts'

/** The errors that owners are likely to meet. CUDA and HIP number them alike. */
const DRIVER_ERRORS: Readonly<Record<string, string>> = {
  2: 'out of memory',
  46: 'the device is unavailable',
  100: 'no device is visible',
  802: 'the system is not ready; is the fabric manager running?',
  803: 'the library and the kernel driver differ in version',
}

/** Returns whether the host has a driver to test. ROCm may be in images only, but its device files must open. */
export function canCheckGpu(device: GpuDevice): boolean {
  if (device.vendor === 'amd') return device.files.some(existsSync)
  const { files } = cdiFilesOf(readCdiSpecs().specs, device) ?? searchDriverFiles(device)
  return files.some(({ path }) => path.includes('/libcuda.so'))
}

/** Calls a GPU's driver from a job. The check fails only if the GPU is at fault, and warns if it could not be made. */
export async function checkGpu(host: TrialHost, device: GpuDevice): Promise<Omit<PluginCheck, 'name'>> {
  // A node that cannot isolate still offers its GPUs to its owner.
  const capabilities = host.capabilities.rules?.refusalFor(TRIAL_MEMBER) ? {} : host.capabilities
  const mountOf = (source: string, name: string): { source: string; path: string; isWritable: false } => ({
    source,
    path: isTrialIsolated(capabilities) ? `/run/roost-doctor/${name}` : source,
    isWritable: false,
  })
  const addon = `@koromix/koffi-linux-${process.arch}/linux_${process.arch}/koffi.node`
  const koffi = mountOf(createRequire(import.meta.url).resolve(addon), 'koffi.node')
  const node = mountOf(process.execPath, 'node')
  const files = device.vendor === 'amd' ? ['/dev/kfd', ...device.files].filter(existsSync) : []
  const run = [node.path, '-e', SCRIPTS['check-gpu.cjs'], koffi.path, device.vendor, ...files]
  const job = { run, gpus: { count: 1 }, devices: [device] }
  const { stdout, ending } = await runTrial({ ...host, capabilities }, job, [node, koffi])
  const [, verdict, text = ending] = [...stdout.matchAll(/^(ok|failed|untested|calling) (.*)/gm)].at(-1) ?? []
  if (verdict === 'ok') return { state: 'ok', detail: `${device.model ?? 'GPU'}: ${text}` }
  if (verdict === 'calling') return { state: 'failed', detail: `${text} did not return: ${ending}` }
  if (verdict !== 'failed')
    return {
      state: 'warning',
      detail: `not tested: ${text}`,
      hint: 'try your own program with `roost run --isolate --gpus 1`',
    }
  if (text.includes('EACCES'))
    return {
      state: 'failed',
      detail: text,
      hint: "add the daemon's user to the file's group, log in again and restart the daemon",
    }
  const meaning = DRIVER_ERRORS[text.replace(/.* /, '')]
  return { state: 'failed', detail: meaning ? `${text} (${meaning})` : text }
}

export function checkCdi(): PluginCheck[] {
  const { specs, problems } = readCdiSpecs()
  const hint = 'generate it again, with `nvidia-ctk cdi generate` or `amd-ctk cdi generate`'
  return [
    ...specs.map(({ file, kind }): PluginCheck => ({ name: 'CDI', state: 'ok', detail: `${file} describes ${kind}` })),
    ...problems.map((detail): PluginCheck => ({ name: 'CDI', state: 'warning', detail, hint })),
  ]
}
