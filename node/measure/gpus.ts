import { setTimeout as sleep } from 'node:timers/promises'
import type { GpuLoad, Gpus } from '../../overlay/contract/index.ts'
import { equalAttributes, gpuAttributes, groupGpus, type Attributes, type GpuDevice } from '../../overlay/index.ts'
import { readAmdCards, sampleAmdCard, type AmdCard } from './amd-gpus.ts'
import { NvidiaSmi, readNvidiaDriver } from './nvidia-gpus.ts'

export interface GpuOptions {
  /** The directories in which to look for nvidia-smi. */
  readonly path: string
  /** The directory that contains `proc` and `sys`. */
  readonly root: string
  /** How long `detect` waits. It delays start-up, so a slower detection finishes in the background. */
  readonly waitMs: number
  /** The timeout for nvidia-smi, which can take 10 s to wake eight idle cards. */
  readonly timeoutMs: number
  /** The delay before a failed detection is repeated. The driver may load after the daemon has started. */
  readonly retryMs: number
  /** How long nvidia-smi may keep timing out before the driver counts as hung instead of slow. */
  readonly hungMs: number
}

const DEFAULTS = { root: '/', waitMs: 3_000, timeoutMs: 20_000, retryMs: 30_000, hungMs: 600_000 }

/** Detects and samples this machine's NVIDIA and AMD GPUs. */
export class MachineGpus implements Gpus {
  readonly #options: GpuOptions
  readonly #stopping = new AbortController()
  #smi: NvidiaSmi | undefined
  #nvidia: readonly GpuDevice[] = []
  #amd: readonly AmdCard[] = []
  #select: Parameters<Gpus['advertise']>[0] = (devices) => groupGpus(devices.filter((device) => !this.faultOf(device)))
  #nvidiaFault: string | undefined
  #silentSinceMs: number | undefined
  #published: Attributes = {}
  #onChange: (() => void) | undefined
  #detecting: Promise<void> | undefined
  #retry: NodeJS.Timeout | undefined
  devices: readonly GpuDevice[] = []
  problem: string | undefined

  constructor(options: Partial<GpuOptions> = {}) {
    this.#options = { ...DEFAULTS, path: process.env['PATH'] ?? '', ...options }
  }

  attributes(): Attributes {
    return gpuAttributes(this.#select(this.devices))
  }

  faultOf({ vendor }: GpuDevice): string | undefined {
    return vendor === 'nvidia' ? this.#nvidiaFault : undefined
  }

  /** Sets the function to call when the attributes change. */
  watch(onChange: () => void): void {
    this.#onChange = onChange
  }

  advertise(select: Parameters<Gpus['advertise']>[0]): void {
    this.#select = select
    this.#publish()
  }

  /** Updates the list of devices. If nvidia-smi fails, the cards that it reported earlier are kept, as faulty. If it is only slow, they stay as they were. */
  async detect(): Promise<void> {
    this.#detecting ??= this.#detect().finally(() => (this.#detecting = undefined))
    await Promise.race([this.#detecting, sleep(this.#options.waitMs, undefined, { ref: false })])
  }

  async sample(): Promise<ReadonlyMap<string, GpuLoad>> {
    const loads = new Map(await this.#smi?.sample(this.#nvidia))
    if (this.#smi && this.#nvidia.length > 0) {
      const hasLoads = loads.size > 0
      // The driver may have broken or recovered.
      if (this.#nvidiaFault === undefined ? !hasLoads : hasLoads) await this.detect()
      this.problem = this.#nvidiaFault ?? (hasLoads ? undefined : 'nvidia-smi does not report the load')
    }
    for (const card of this.#amd) loads.set(card.device.id, sampleAmdCard(card))
    return loads
  }

  stop(): void {
    this.#stopping.abort()
    clearTimeout(this.#retry)
  }

  async #detect(): Promise<void> {
    const { root, retryMs, hungMs } = this.#options
    const { signal } = this.#stopping
    clearTimeout(this.#retry)
    this.#smi = NvidiaSmi.find({ ...this.#options, signal }) ?? this.#smi
    this.problem = this.#smi && 'nvidia-smi has not answered yet'
    const listed = await this.#smi?.list()
    if (signal.aborted) return
    const isSlow = this.#smi?.hasTimedOut === true
    const nowMs = performance.now()
    this.#silentSinceMs = isSlow && !listed ? (this.#silentSinceMs ?? nowMs) : undefined
    const isHung = nowMs - (this.#silentSinceMs ?? Infinity) >= hungMs
    const keepsCards = isSlow && !isHung && this.#nvidia.length > 0 && this.#nvidiaFault === undefined
    this.problem = listed && !isSlow ? undefined : this.#smi?.failure
    this.#nvidiaFault = listed || keepsCards ? undefined : this.problem
    if (this.problem !== undefined) this.#retry = setTimeout(() => void this.detect(), retryMs).unref()
    if (!keepsCards) this.#nvidia = listed ?? (this.#nvidia.length > 0 ? this.#nvidia : readNvidiaDriver(root))
    this.#amd = readAmdCards(root)
    this.devices = [...this.#nvidia, ...this.#amd.map(({ device }) => device)]
    this.#publish()
  }

  #publish(): void {
    const attributes = this.attributes()
    if (equalAttributes(attributes, this.#published)) return
    this.#published = attributes
    this.#onChange?.()
  }
}
