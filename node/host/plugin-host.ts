import type { Host, Log, Plugin, RunningPlugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { orderByNeeds } from './order.ts'
import { startWithin, stopWithin } from './time-limits.ts'

export interface PluginState {
  readonly name: string
  readonly version: string
  readonly state: 'running' | 'failed' | 'stopped'
  readonly error?: RoostError
}

/** A plugin's `Host`, with a function that undoes everything registered through it. */
export interface HostLease {
  readonly host: Host
  release(): Promise<void>
}

/** Creates the host for one plugin. `service` looks up the services of plugins that started earlier. */
export type MakeHost = (plugin: Plugin, service: (name: string) => unknown) => Promise<HostLease>

interface Entry {
  readonly plugin: Pick<Plugin, 'name' | 'version'>
  state: PluginState['state']
  error?: RoostError
  lease?: HostLease
  running?: RunningPlugin
}

/**
 * Starts plugins in dependency order and stops them in reverse. A plugin that throws, times out or lacks a dependency
 * is marked `failed`, and its registrations are undone. The daemon and the other plugins keep running.
 */
export class PluginHost {
  readonly #makeHost: MakeHost
  readonly #log: Log
  readonly #entries: Entry[] = []
  readonly #services = new Map<string, unknown>()

  constructor(dependencies: { makeHost: MakeHost; log: Log }) {
    this.#makeHost = dependencies.makeHost
    this.#log = dependencies.log
  }

  /** Starts all plugins. Never rejects; failures are reported by `states`. */
  async start(plugins: readonly Plugin[]): Promise<void> {
    const { ordered, impossible } = orderByNeeds(plugins)
    for (const { plugin, reason } of impossible) {
      this.#entries.push({
        plugin,
        state: 'failed',
        error: new RoostError('PLUGIN_FAILED', `${plugin.name}: ${reason}`),
      })
      this.#log.error({ plugin: plugin.name, reason }, 'plugin cannot start')
    }
    for (const plugin of ordered) await this.#startOne(plugin)
  }

  /** Records a plugin that could not be loaded, under its name in the configuration. */
  addUnloadable(name: string, thrown: unknown): void {
    const error = asPluginError({ name }, thrown)
    this.#entries.push({ plugin: { name, version: 'unknown' }, state: 'failed', error })
    this.#log.error({ plugin: name, error: error.message, hint: error.hint, cause: thrown }, 'plugin failed to load')
  }

  /** Notifies all plugins that the daemon is about to stop. */
  drain(): void {
    for (const { name, running } of this.all()) {
      try {
        running.drain?.()
      } catch (thrown) {
        this.#log.error({ plugin: name, cause: thrown }, 'plugin failed to drain')
      }
    }
  }

  /** Stops the running plugins in reverse start order. Failures are logged and skipped. */
  async stop(): Promise<void> {
    for (const entry of [...this.#entries].reverse()) {
      if (entry.state !== 'running') continue
      await this.#guard(entry, () => stopWithin(entry.plugin, entry.running!))
      await this.#guard(entry, () => entry.lease!.release())
      entry.state = 'stopped'
    }
  }

  states(): readonly PluginState[] {
    return this.#entries.map(({ plugin, state, error }) => ({
      name: plugin.name,
      version: plugin.version,
      state,
      ...(error && { error }),
    }))
  }

  /** Returns the running plugin with this name, if any. */
  running(name: string): RunningPlugin | undefined {
    return this.#entries.find((entry) => entry.plugin.name === name && entry.state === 'running')?.running
  }

  /** Returns the error of a failed plugin, or undefined if it is running or unknown. */
  failure(name: string): RoostError | undefined {
    return this.#entries.find((entry) => entry.plugin.name === name && entry.state === 'failed')?.error
  }

  /** Returns all running plugins. */
  all(): readonly { readonly name: string; readonly running: RunningPlugin }[] {
    return this.#entries.flatMap(({ plugin, state, running }) =>
      state === 'running' ? [{ name: plugin.name, running: running! }] : [],
    )
  }

  /** Returns a service for the daemon itself, if a plugin provides it. */
  service<T>(name: string): T | undefined {
    return this.#services.get(name) as T | undefined
  }

  async #startOne(plugin: Plugin): Promise<void> {
    const entry: Entry = { plugin, state: 'failed' }
    this.#entries.push(entry)
    try {
      const missing = plugin.needs.find((need) => !this.#services.has(need))
      if (missing !== undefined)
        throw new RoostError('PLUGIN_FAILED', `${plugin.name} needs ${missing}, whose plugin did not start`)
      entry.lease = await this.#makeHost(plugin, (name) => this.#service(plugin, name))
      const running = await startWithin(plugin, entry.lease.host)
      if (typeof running !== 'object' || running === null)
        throw new RoostError('PLUGIN_FAILED', `${plugin.name}: start() must return an object with stop()`)
      const missingService = plugin.provides.find((name) => !Object.hasOwn(running.services ?? {}, name))
      if (missingService !== undefined) {
        await this.#guard(entry, () => running.stop())
        throw new RoostError(
          'PLUGIN_FAILED',
          `${plugin.name} declares the service ${missingService} but does not provide it`,
        )
      }
      for (const name of plugin.provides) this.#services.set(name, running.services![name])
      entry.running = running
      entry.state = 'running'
      this.#log.info({ plugin: plugin.name, version: plugin.version }, 'plugin started')
    } catch (thrown) {
      entry.error = asPluginError(plugin, thrown)
      this.#log.error({ plugin: plugin.name, error: entry.error.message, cause: thrown }, 'plugin failed to start')
      if (entry.lease) await this.#guard(entry, () => entry.lease!.release())
    }
  }

  #service(plugin: Plugin, name: string): unknown {
    if (![...plugin.needs, ...(plugin.uses ?? [])].includes(name))
      throw new RoostError(
        'PLUGIN_FAILED',
        `${plugin.name} requested the service ${name} without declaring it in needs or uses`,
      )
    return this.#services.get(name)
  }

  /** Runs a shutdown step and records its error on the plugin, so that other plugins still stop. */
  async #guard(entry: Entry, action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (thrown) {
      entry.error ??= asPluginError(entry.plugin, thrown)
      this.#log.error({ plugin: entry.plugin.name, cause: thrown }, 'plugin failed to stop')
    }
  }
}

function asPluginError(plugin: Pick<Plugin, 'name'>, thrown: unknown): RoostError {
  const error = asRoostError(thrown)
  if (error.code !== 'INTERNAL') return error
  return new RoostError('PLUGIN_FAILED', `${plugin.name}: ${error.message}`, { cause: thrown })
}
