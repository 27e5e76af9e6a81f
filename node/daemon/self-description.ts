import { ATTRIBUTE_SET_COUNT_MAX, Mutex, type Attributes, type AttributeValue } from '../../overlay/index.ts'
import { Bandwidth, measureStatic, withLabels, MachineGpus, SoftwareVersions } from '../measure/index.ts'
import { hiddenMeasurements } from './label-overrides.ts'
import type { NodeStateStore, LabelChanges } from './state-store.ts'
import type { MaintenancePlan } from './maintenance.ts'
import type { DaemonOptions } from './options.ts'

type Options = Pick<DaemonOptions, 'name' | 'dataDir' | 'software' | 'labels' | 'managed'> & {
  readonly version: string
}

/**
 * This node's static attributes. In increasing precedence: measurements, the fleet profile's labels, configured labels,
 * labels set at run time, and the maintenance state.
 */
export class SelfDescription {
  readonly gpus = new MachineGpus()
  readonly bandwidth = new Bandwidth()
  // A failure here is not lost: the periodic measurement meets it again, and logs it.
  readonly #versions = new SoftwareVersions(
    () =>
      void this.measure()
        .then(() => this.#onChange?.())
        .catch(() => {}),
  )
  #onChange: (() => void) | undefined
  readonly #stateStore: NodeStateStore
  #options: Options
  readonly #maintenance: Pick<MaintenancePlan, 'attributes'>
  #static: Attributes = {}
  readonly #withheld = new Set<string>()
  #changes: LabelChanges = { set: {}, removed: [] }
  readonly #mutex = new Mutex()

  constructor(stateStore: NodeStateStore, options: Options, maintenance: Pick<MaintenancePlan, 'attributes'>) {
    this.#stateStore = stateStore
    this.#options = options
    this.#maintenance = maintenance
  }

  async load(): Promise<void> {
    this.#changes = await this.#stateStore.labels()
    await this.measure()
  }

  /** Measures the machine again, since software and disks can change. */
  async measure(): Promise<void> {
    const { name, dataDir, software } = this.#options
    const [measured] = await Promise.all([
      measureStatic({ dataDir, software, versions: this.#versions, labels: {} }),
      this.gpus.detect(),
    ])
    // The configuration may have been reloaded in the meantime.
    if (software === this.#options.software) this.#static = { Name: name, ...measured }
  }

  /** Sets the function to call when a slow probe changes the attributes. */
  watch(onChange: () => void): void {
    this.#onChange = onChange
    this.gpus.watch(onChange)
  }

  /** Leaves a program out of the measured `Software`. */
  withholdSoftware(name: string): void {
    const before = this.#software.length
    this.#withheld.add(name)
    if (this.#software.length < before) this.#onChange?.()
  }

  stop(): void {
    this.#onChange = undefined
    this.#versions.stop()
    this.gpus.stop()
  }

  /** Replaces the configured labels and software, and calls `publish`. If that throws, nothing changes. */
  async configure(
    { labels, software, managed }: Pick<DaemonOptions, 'labels' | 'software' | 'managed'>,
    publish: () => void,
  ): Promise<void> {
    const measured = await measureStatic({
      dataDir: this.#options.dataDir,
      software,
      versions: this.#versions,
      labels: {},
    })
    const [options, attributes] = [this.#options, this.#static]
    this.#options = { ...options, labels, software, managed }
    this.#static = { Name: options.name, ...measured }
    try {
      publish()
    } catch (error) {
      this.#options = options
      this.#static = attributes
      throw error
    }
  }

  get #software(): readonly string[] {
    const installed = this.#static['Software']
    return typeof installed === 'object' ? installed.filter((entry) => !this.#withheld.has(entry.split('/')[0]!)) : []
  }

  get #measured(): Attributes {
    return {
      ...this.#static,
      ...('Software' in this.#static && { Software: this.#software }),
      RoostVersion: this.#options.version,
      ...this.gpus.attributes(),
      ...this.bandwidth.attributes(),
    }
  }

  get #withSoftware(): Attributes {
    const [measured, added] = [this.#software, this.#options.managed?.software]
    if (!added) return this.#measured
    return { ...this.#measured, Software: [...new Set([...measured, ...added])].slice(0, ATTRIBUTE_SET_COUNT_MAX) }
  }

  get #configured(): Attributes {
    return withLabels(this.#options.managed?.labels ?? {}, this.#options.labels)
  }

  /** Returns the attributes that the node would have without a fleet profile. */
  unmanaged(): Attributes {
    return described(this.#measured, this.#options.labels, this.#changes)
  }

  attributes(): Attributes {
    return withLabels(described(this.#withSoftware, this.#configured, this.#changes), this.#maintenance.attributes())
  }

  /** Returns the attributes that are set in the fleet profile, in the configuration or at run time. */
  labels(): Attributes {
    return described({}, this.#configured, this.#changes)
  }

  /** Says which of these labels hide a measurement. `advertised` is what discovery says about this node. */
  hiddenBy(labels: Attributes, advertised: Attributes = {}): string[] {
    const sensed = advertised['Dynamic']
    return hiddenMeasurements(labels, this.#measured, typeof sensed === 'object' ? sensed : [])
  }

  /** Returns the attributes that would result from `changes`, without applying them. */
  preview(changes: LabelChanges): Attributes {
    return described(this.#withSoftware, this.#configured, mergeLabelChanges(this.#changes, changes))
  }

  /** Persists and then applies label changes, one call at a time. If the write fails, nothing changes. */
  change(changes: LabelChanges): Promise<void> {
    return this.#mutex.run(() => this.#persist(changes))
  }

  async #persist(changes: LabelChanges): Promise<void> {
    const now = mergeLabelChanges(this.#changes, changes)
    await this.#stateStore.saveLabels(now)
    this.#changes = now
  }
}

function described(measured: Attributes, configured: Attributes, { set, removed }: LabelChanges): Attributes {
  const gone = new Set(removed)
  const labels = Object.entries(configured).filter(([name]) => !gone.has(name.toLowerCase()))
  return withLabels(withLabels(measured, Object.fromEntries(labels)), set)
}

/** Combines two sets of label changes. Names are case-insensitive. */
export function mergeLabelChanges(before: LabelChanges, change: LabelChanges): LabelChanges {
  const removed = new Set([...before.removed, ...change.removed.map((name) => name.toLowerCase())])
  const set: Record<string, AttributeValue> = {}
  for (const [name, value] of Object.entries(before.set)) if (!removed.has(name.toLowerCase())) set[name] = value
  const now = withLabels(set, change.set)
  for (const name of Object.keys(now)) removed.delete(name.toLowerCase())
  return { set: now as Record<string, AttributeValue>, removed: [...removed] }
}
