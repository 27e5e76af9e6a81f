import { Mutex, RoostError, type Attributes, type Runtime } from '../../overlay/index.ts'
import type { Maintenance, MaintenanceWindow } from '../../overlay/contract/index.ts'
import type { MaintenanceRequest } from '../surface/index.ts'
import type { NodeStateStore } from './state-store.ts'

/** All of them are looked at whenever it is asked whether the node takes work. */
const WINDOWS_COUNT_MAX = 100

/** When this node takes no work, as its owner said: on its disk, so that a restart takes nothing back. */
export class MaintenancePlan implements Maintenance {
  readonly #stateStore: Pick<NodeStateStore, 'maintenance' | 'keepMaintenance'>
  readonly #runtime: Pick<Runtime, 'wallMs'>
  #windows: readonly MaintenanceWindow[] = []
  readonly #mutex = new Mutex()

  constructor(stateStore: Pick<NodeStateStore, 'maintenance' | 'keepMaintenance'>, runtime: Pick<Runtime, 'wallMs'>) {
    this.#stateStore = stateStore
    this.#runtime = runtime
  }

  async load(): Promise<void> {
    this.#windows = await this.#stateStore.maintenance()
  }

  windows(): readonly MaintenanceWindow[] {
    const { wallMs } = this.#runtime
    return this.#windows.filter(({ untilMs = Infinity }) => wallMs < untilMs)
  }

  get isOn(): boolean {
    return this.#current !== undefined
  }

  /** What everybody sees while it is on. */
  attributes(): Attributes {
    return this.#current ? { Maintenance: this.#current.reason } : {}
  }

  /** Where it says no time it begins now, in place of what is on. `USAGE` where the time is past, `CONFLICT` where too much is planned. */
  add({ atMs, forMs, reason, movesOut }: MaintenanceRequest): Promise<void> {
    return this.#change((windows) => {
      const { wallMs } = this.#runtime
      if (atMs !== undefined && atMs < wallMs)
        throw new RoostError('USAGE', 'maintenance cannot begin in the past', { hint: 'without a time it begins now' })
      const fromMs = atMs ?? Math.floor(wallMs)
      const others = windows.filter((window) => (atMs === undefined ? !this.#isOn(window) : window.fromMs !== atMs))
      if (others.length >= WINDOWS_COUNT_MAX)
        throw new RoostError('CONFLICT', `maintenance is planned ${WINDOWS_COUNT_MAX} times already`, {
          hint: '`roost node undrain` takes back what is planned',
        })
      const until = forMs === undefined ? {} : { untilMs: fromMs + forMs }
      return [...others, { fromMs, reason, ...until, ...(movesOut && { movesOut }) }]
    })
  }

  /** Ends what is on; where nothing is, takes back what is planned. */
  end(): Promise<void> {
    return this.#change((windows) => (this.isOn ? windows.filter((window) => !this.#isOn(window)) : []))
  }

  /** On the disk first; when that fails, nothing is changed. */
  #change(changed: (windows: readonly MaintenanceWindow[]) => readonly MaintenanceWindow[]): Promise<void> {
    return this.#mutex.run(async () => {
      const windows = changed(this.windows())
      await this.#stateStore.saveMaintenance(windows)
      this.#windows = windows
    })
  }

  get #current(): MaintenanceWindow | undefined {
    return this.windows().find((window) => this.#isOn(window))
  }

  #isOn({ fromMs }: MaintenanceWindow): boolean {
    return fromMs <= this.#runtime.wallMs
  }
}
