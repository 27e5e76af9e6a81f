import type { Logger } from 'pino'
import { asRoostError, Mutex, type Discovery } from '../../overlay/index.ts'
import { changedSettings, type Settings } from '../config/index.ts'
import type { Sensors } from '../sensors/index.ts'
import type { DoctorReply } from '../api/index.ts'
import type { LogFile } from './log-file.ts'
import type { Configuration } from './options.ts'
import type { OwnAvailability } from './presence/index.ts'
import type { SelfDescription } from './self-description.ts'

type Check = DoctorReply['checks'][number]

/** The settings that take effect without a restart. `ui` is read by each command. */
const LIVE = /^(availability|labels|sensors|software|ui|log-(level|size|files))(\.|$)/

interface ReloadedParts {
  readonly log: Logger
  readonly logFile?: LogFile | undefined
  readonly isClient: boolean
  readonly self: Pick<SelfDescription, 'configure' | 'attributes'>
  readonly availability: Pick<OwnAvailability, 'configure'>
  readonly sensors: Pick<Sensors, 'configure'>
  readonly discovery: Pick<Discovery, 'update'>
}

/** Reloads the configuration on request, and keeps the last outcome for `roost doctor`. */
export class Reloader {
  checks: readonly Check[] = []
  /** The settings that were last applied. */
  settings: Settings
  readonly #configuration: Configuration
  readonly #parts: ReloadedParts
  readonly #mutex = new Mutex()
  #isQueued = false

  constructor(configuration: Configuration, parts: ReloadedParts) {
    this.settings = configuration.initial
    this.#configuration = configuration
    this.#parts = parts
  }

  /** Requests that arrive during a reload are merged into one more. */
  async reload(): Promise<void> {
    if (this.#isQueued) return
    this.#isQueued = true
    await this.#mutex.run(async () => {
      this.#isQueued = false
      await this.#apply(this.settings.managed).catch((thrown: unknown) => {
        this.checks = [reportFailure(thrown, this.#parts.log)]
      })
    })
  }

  /** Reloads with another managed configuration. */
  manage(managed: Settings['managed']): Promise<void> {
    return this.#mutex.run(() => this.#apply(managed))
  }

  /** Applies the current configuration. Throws and changes nothing if it is invalid. */
  async #apply(managed: Settings['managed']): Promise<void> {
    const { log, isClient, self, sensors, discovery } = this.#parts
    const settings = await this.#configuration.read(managed)
    if (!isClient) {
      await self.configure(settings, () => discovery.update({ attributes: self.attributes() }))
      this.#parts.availability.configure(settings.availability)
      sensors.configure(settings.sensors)
    }
    configureLog(this.#parts, settings)
    this.settings = settings
    this.checks = [reportReload(this.#configuration.initial, settings, log)]
  }
}

/** Applies the settings of the log. */
export function configureLog({ log, logFile }: Pick<ReloadedParts, 'log' | 'logFile'>, settings: Settings): void {
  log.level = settings.logLevel
  if (logFile) logFile.limits = settings
}

function reportFailure(thrown: unknown, log: Logger): Check {
  const { message, hint } = asRoostError(thrown)
  log.error({ problem: message, hint }, 'failed to reload the configuration; keeping the previous one')
  return {
    name: 'configuration',
    state: 'warning',
    detail: `not reloaded: ${message}`,
    hint: 'correct it and send SIGHUP again',
  }
}

/** Logs the outcome of a reload, and returns it as a health check. */
function reportReload(initial: Settings, settings: Settings, log: Logger): Check {
  const name = 'configuration'
  const needsRestart = changedSettings(initial, settings).filter((key) => !LIVE.test(key))
  if (needsRestart.length === 0) {
    log.info({}, 'reloaded the configuration')
    return { name, state: 'ok', detail: 'reloaded' }
  }
  log.warn({ needsRestart }, 'reloaded the configuration; some changes need a restart')
  return {
    name,
    state: 'warning',
    detail: `a restart is needed to apply ${needsRestart.join(', ')}`,
    hint: 'run `roost service restart`, or `roost down` and `roost up --detach`',
  }
}
