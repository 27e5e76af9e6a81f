import type { PluginCheck } from '../../../overlay/contract/index.ts'
import type { GpuDevice } from '../../../overlay/index.ts'

/** Calls a GPU's driver from inside a job. Neither method rejects. */
export interface GpuTester {
  /** Returns whether this machine has what a test needs. */
  canTest(device: GpuDevice): Promise<boolean>
  test(device: GpuDevice): Promise<PluginCheck>
}

/** How often a faulty GPU is tested again, and at most how often failing jobs cause a test, which takes seconds. */
export const RETEST_MS = 30_000

/** Decides when GPUs are tested, and remembers which have failed. */
export class GpuHealth {
  readonly #tester: GpuTester
  readonly #onTested: (device: GpuDevice) => void
  readonly #faults = new Map<string, string>()
  readonly #running = new Map<string, Promise<PluginCheck>>()
  /** When each device is next tested. One without an entry is due. */
  readonly #dueMs = new Map<string, number>()
  readonly #suspectedMs = new Map<string, number>()

  constructor(tester: GpuTester, onTested: (device: GpuDevice) => void) {
    this.#tester = tester
    this.#onTested = onTested
  }

  faultOf(id: string): string | undefined {
    return this.#faults.get(id)
  }

  isTesting(id: string): boolean {
    return this.#running.has(id)
  }

  /** Makes a test due, because a unit has failed on the device. */
  suspect(id: string): void {
    if (this.#dueMs.get(id) !== Infinity) return
    const dueMs = Math.max(performance.now(), (this.#suspectedMs.get(id) ?? -Infinity) + RETEST_MS)
    this.#suspectedMs.set(id, dueMs)
    this.#dueMs.set(id, dueMs)
  }

  /** Starts the tests that are due, and does not wait for their results. */
  async startDue(devices: readonly GpuDevice[], isIdle: (device: GpuDevice) => boolean): Promise<void> {
    for (const device of devices) {
      if (performance.now() < (this.#dueMs.get(device.id) ?? 0) || !isIdle(device)) continue
      const canTest = this.#faults.has(device.id) || (await this.#tester.canTest(device))
      if (!canTest) this.#dueMs.set(device.id, Infinity)
      else if (isIdle(device)) void this.test(device)
    }
  }

  test(device: GpuDevice): Promise<PluginCheck> {
    const running = this.#running.get(device.id) ?? this.#run(device)
    this.#running.set(device.id, running)
    return running
  }

  async #run(device: GpuDevice): Promise<PluginCheck> {
    const { id } = device
    const check = await this.#tester.test(device)
    if (check.state === 'failed') this.#faults.set(id, check.detail)
    else this.#faults.delete(id)
    this.#dueMs.set(id, this.#faults.has(id) ? performance.now() + RETEST_MS : Infinity)
    this.#running.delete(id)
    this.#onTested(device)
    return check
  }
}
