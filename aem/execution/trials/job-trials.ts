import type { PluginCheck } from '../../../overlay/contract/index.ts'
import { Mutex, type GpuDevice } from '../../../overlay/index.ts'
import type { GpuTester } from '../gpus/index.ts'
import type { TrialHost } from './trial.ts'

/** Checks this machine by running short jobs on it, one at a time. Their code is loaded on first use. */
export class JobTrials implements GpuTester {
  readonly #host: TrialHost
  readonly #running = new Mutex()

  constructor(host: TrialHost) {
    this.#host = host
  }

  /** Checks everything but the GPUs. A job tries to resolve `hostName`. */
  async checkJobs(hostName: string): Promise<PluginCheck[]> {
    const { checkJobs } = await import('./job-checks.ts')
    const { checkCdi } = await import('./gpu-checks.ts')
    return [...(await this.#running.run(() => checkJobs(this.#host, hostName))), ...checkCdi()]
  }

  canTest(device: GpuDevice): Promise<boolean> {
    return import('./gpu-checks.ts').then(({ canCheckGpu }) => canCheckGpu(device)).catch(() => false)
  }

  async test(device: GpuDevice): Promise<PluginCheck> {
    const name = `GPU ${device.id}`
    try {
      const { checkGpu } = await import('./gpu-checks.ts')
      return { name, ...(await this.#running.run(() => checkGpu(this.#host, device))) }
    } catch (thrown) {
      return { name, state: 'warning', detail: `not tested: ${(thrown as Error).message}` }
    }
  }
}
