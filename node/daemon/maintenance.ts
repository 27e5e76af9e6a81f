import { Mutex, RoostError, type Attributes, type Runtime } from '../../overlay/index.ts'
import type { Drains, Maintenance, MaintenanceWindow } from '../../overlay/contract/index.ts'
import type { MaintenanceRequest } from '../api/index.ts'
import type { NodeStateStore } from './state-store.ts'

/** The maximum number of maintenance windows. All are scanned whenever the node checks whether it accepts work. */
const WINDOWS_COUNT_MAX = 100
const RETIREMENT: MaintenanceWindow = {
  fromMs: 0,
  reason: 'being removed with `roost node rm` or `roost leave`',
  movesOut: true,
}
const SUSPEND: MaintenanceWindow = { fromMs: 0, reason: 'going to sleep' }
const TRIAL: MaintenanceWindow = { fromMs: 0, reason: 'being upgraded' }

type Store = Pick<NodeStateStore, 'maintenance' | 'saveMaintenance' | 'drains' | 'saveDrains'>

/** The periods in which this node accepts no work, as set by its owner and plugins. They persist across restarts. */
export class MaintenancePlan implements Maintenance {
  /** Whether this machine is being removed from the grid, which drains it. */
  isRetiring = false
  /** Whether the machine is about to sleep. */
  isSuspending = false
  /** Whether the daemon is a new version that has not finished starting. */
  isOnTrial = false
  /** Why admins have stopped placements, by node. `ownCordon` is this node's entry, which drains it. */
  cordons: ReadonlyMap<string, string> = new Map()
  ownCordon: string | undefined
  readonly #stateStore: Store
  readonly #runtime: Pick<Runtime, 'wallMs'>
  #windows: readonly MaintenanceWindow[] = []
  #drains: ReturnType<Drains['list']> = {}
  readonly #mutex = new Mutex()

  constructor(stateStore: Store, runtime: Pick<Runtime, 'wallMs'>) {
    this.#stateStore = stateStore
    this.#runtime = runtime
  }

  async load(): Promise<void> {
    this.#windows = await this.#stateStore.maintenance()
    this.#drains = await this.#stateStore.drains()
  }

  windows(): readonly MaintenanceWindow[] {
    const reasons = [...Object.values(this.#drains), ...(this.ownCordon ? [this.ownCordon] : [])]
    const drains = reasons.map((reason) => ({ fromMs: 0, reason }))
    return [
      ...(this.isRetiring ? [RETIREMENT] : []),
      ...(this.isSuspending ? [SUSPEND] : []),
      ...(this.isOnTrial ? [TRIAL] : []),
      ...this.#planned(),
      ...drains,
    ]
  }

  /** Returns the plugins' view of the plan. `onChange` is called after they have changed it. */
  forPlugins(onChange: () => void): Required<Maintenance> {
    const set: Drains['set'] = (key, reason) =>
      this.#mutex.run(async () => {
        const { [key]: current, ...others } = this.#drains
        if (current === reason) return
        if (Object.keys(others).length >= WINDOWS_COUNT_MAX)
          throw new RoostError('CONFLICT', `this machine already has ${WINDOWS_COUNT_MAX} drains`)
        await this.#saveDrains(reason === undefined ? others : { ...others, [key]: reason })
        onChange()
      })
    return {
      windows: () => this.windows(),
      cordonOf: (node) => this.cordons.get(node),
      drains: { list: () => this.#drains, set },
    }
  }

  async #saveDrains(drains: ReturnType<Drains['list']>): Promise<void> {
    await this.#stateStore.saveDrains(drains)
    this.#drains = drains
  }

  #planned(): readonly MaintenanceWindow[] {
    const { wallMs } = this.#runtime
    return this.#windows.filter(({ untilMs = Infinity }) => wallMs < untilMs)
  }

  get isOn(): boolean {
    return this.#current !== undefined
  }

  /** Whether the owner or an admin has taken this machine out of service. A plugin drains it only for a restart. */
  get isDrained(): boolean {
    return this.isRetiring || this.ownCordon !== undefined || this.#planned().some((window) => this.#isOn(window))
  }

  /** Returns the attributes to advertise during maintenance. */
  attributes(): Attributes {
    return this.#current ? { Maintenance: this.#current.reason } : {}
  }

  /**
   * Adds a window. Without `atMs` it starts now and replaces the active one. Throws `USAGE` for a time in the past, and
   * `CONFLICT` if there are too many windows.
   */
  add({ atMs, forMs, reason, movesOut }: MaintenanceRequest): Promise<void> {
    return this.#change((windows) => {
      const { wallMs } = this.#runtime
      if (atMs !== undefined && atMs < wallMs)
        throw new RoostError('USAGE', 'maintenance cannot start in the past', { hint: 'omit the time to start it now' })
      const fromMs = atMs ?? Math.floor(wallMs)
      const others = windows.filter((window) => (atMs === undefined ? !this.#isOn(window) : window.fromMs !== atMs))
      if (others.length >= WINDOWS_COUNT_MAX)
        throw new RoostError('CONFLICT', `${WINDOWS_COUNT_MAX} maintenance windows are already scheduled`, {
          hint: 'run `roost node undrain` to cancel the scheduled windows',
        })
      const until = forMs === undefined ? {} : { untilMs: fromMs + forMs }
      return [...others, { fromMs, reason, ...until, ...(movesOut && { movesOut }) }]
    })
  }

  /** Ends the owner's active window, or else the plugins' drains, or else cancels all scheduled windows. */
  end(): Promise<void> {
    if (Object.keys(this.#drains).length > 0 && !this.#planned().some((window) => this.#isOn(window)))
      return this.#mutex.run(() => this.#saveDrains({}))
    return this.#change((windows) => {
      if (this.ownCordon && windows.length === 0)
        throw new RoostError('DENIED', `this machine is ${this.ownCordon}`, {
          hint: 'ask an admin to run `roost node uncordon NODE`',
        })
      const planned = windows.filter((window) => !this.#isOn(window))
      return this.isRetiring || planned.length < windows.length ? planned : []
    })
  }

  /** Persists a change and then applies it. If the write fails, nothing changes. */
  #change(changed: (windows: readonly MaintenanceWindow[]) => readonly MaintenanceWindow[]): Promise<void> {
    return this.#mutex.run(async () => {
      const windows = changed(this.#planned())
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
