import type { Logger } from 'pino'
import { asRoostError, Mutex, type Discovery } from '../../overlay/index.ts'
import { changedSettings, type Settings } from '../config/index.ts'
import type { Sensors } from '../sensors/index.ts'
import type { DoctorReply } from '../surface/index.ts'
import type { LogFile } from './log-file.ts'
import type { SelfDescription } from './self-description.ts'

type Check = DoctorReply['checks'][number]

/** The settings that take effect without a restart. `ui` is read by each command. */
const LIVE = /^(labels|sensors|software|ui|log-(level|size|files))(\.|$)/

interface ReloadedParts {
  readonly log: Logger
  readonly logFile?: LogFile | undefined
  readonly isClient: boolean
  readonly self: Pick<SelfDescription, 'configure' | 'attributes'>
  readonly sensors: Pick<Sensors, 'configure'>
  readonly discovery: Pick<Discovery, 'update'>
}

export interface Configuration {
  /** The settings with which the daemon started. */
  readonly initial: Settings
  /** Reads the files again. Flags and variables keep their precedence. */
  read(): Promise<Settings>
}

/** Reloads the configuration on request, and keeps the last outcome for `roost doctor`. */
export class Reloader {
  checks: readonly Check[] = []
  readonly #reload: () => Promise<Check>
  readonly #mutex = new Mutex()
  #isQueued = false

  constructor(configuration: Configuration, parts: ReloadedParts) {
    this.#reload = () => reloadConfiguration(configuration, parts)
  }

  /** Requests that arrive during a reload are merged into one more. */
  async reload(): Promise<void> {
    if (this.#isQueued) return
    this.#isQueued = true
    await this.#mutex.run(async () => {
      this.#isQueued = false
      this.checks = [await this.#reload()]
    })
  }
}

/** Applies the current configuration, or nothing if it is invalid. Logs the outcome and returns it as a health check. */
async function reloadConfiguration({ initial, read }: Configuration, parts: ReloadedParts): Promise<Check> {
  const { log, logFile, self, sensors, discovery } = parts
  const name = 'configuration'
  let settings: Settings
  try {
    settings = await read()
    if (!parts.isClient) {
      await self.configure(settings, () => discovery.update({ attributes: self.attributes() }))
      sensors.configure(settings.sensors)
    }
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    log.error({ problem: message, hint }, 'failed to reload the configuration; keeping the previous one')
    return { name, state: 'warning', detail: `not reloaded: ${message}`, hint: 'correct it and send SIGHUP again' }
  }
  log.level = settings.logLevel
  if (logFile) logFile.limits = settings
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
