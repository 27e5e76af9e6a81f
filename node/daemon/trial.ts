// `roost upgrade` starts a new version on trial. Until such a daemon has started completely, it admits no peer, answers
// no request and starts no job. So if it fails, nobody has relied on it, and its data can go back to how it was.
import { RoostError } from '../../overlay/index.ts'
import { readMarker, removeMarker } from '../data/index.ts'
import type { PluginHost } from '../host/index.ts'

export class Trial {
  /** Resolves once the daemon may act. After an ordinary start, that is at once. */
  readonly passed: Promise<void>
  readonly #dataDir: string
  readonly #pass: () => void
  /** The plugins that must start. Undefined unless the daemon is on trial. */
  #required: readonly string[] | undefined

  constructor(dataDir: string) {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#dataDir = dataDir
    this.#required = readMarker(dataDir, 'trial.json')?.plugins
    this.#pass = resolve
    this.passed = promise
    if (!this.isOn) resolve()
  }

  get isOn(): boolean {
    return this.#required !== undefined
  }

  /** Throws `PLUGIN_FAILED` if a plugin that ran before the upgrade has failed. */
  requirePlugins(plugins: Pick<PluginHost, 'failure'>): void {
    for (const name of this.#required ?? []) {
      const cause = plugins.failure(name)
      if (cause) throw new RoostError('PLUGIN_FAILED', `plugin ${name} failed to start: ${cause.message}`, { cause })
    }
  }

  /** Ends the trial, after which there is no way back. */
  async pass(): Promise<void> {
    await removeMarker(this.#dataDir, 'trial.json')
    this.#required = undefined
    this.#pass()
  }
}
