import type { Logger } from 'pino'
import type { BuiltInPlugins } from '../../host/index.ts'
import type { LogFile } from '../log-file.ts'

export type StopReason = 'shutdown' | 'leave' | 'restart'

export interface DaemonDependencies {
  readonly log: Logger
  readonly logFile?: LogFile | undefined
  readonly builtInPlugins: BuiltInPlugins
  readonly version: string
  readonly commit?: string | undefined
  /** Called when an API client or a plugin asks the daemon to stop. */
  readonly onStop: (how: StopReason) => void
}
