import type { JobNetwork } from '../../overlay/contract/index.ts'
import type { AvailabilitySetting } from '../../overlay/index.ts'
import type { DaemonSettings, Settings } from '../config/index.ts'
import type { OfferChange } from '../lending/index.ts'

/** The daemon's start-up options: its settings, and what applies to this start only. */
export interface DaemonOptions extends DaemonSettings {
  /** A ticket to redeem at start-up. Without a ticket or saved credentials, the daemon creates a new grid. */
  readonly ticket?: string
  /** Whether to join as a client. Without a ticket, the daemon keeps the mode in which it joined. */
  readonly isClient?: boolean
  /** The name of a new grid. Default: a generated name. */
  readonly gridName?: string
  /** Changes to what the machine lends, which are stored before any job can start. */
  readonly offer?: OfferChange
  /** The value of `--availability`, which is stored like that of `roost node availability`. */
  readonly chosenAvailability?: AvailabilitySetting | undefined
  /** The network for other members' jobs that was chosen for this start. It is stored before any job can arrive. */
  readonly chosenNetwork?: JobNetwork | undefined
  /** JSON lines, or human-readable lines for a terminal. */
  readonly logFormat: 'json' | 'pretty'
  /** Whether to log to `daemon.log` even if stderr goes elsewhere. */
  readonly isService?: boolean
  /** How long the event loop may stall before the process is killed. */
  readonly watchdogMs?: number | undefined
  readonly configuration: Configuration
  /** Called once the daemon holds its data directory and is in a grid. */
  readonly onJoined?: () => Promise<void>
}

export interface Configuration {
  /** The settings with which the daemon started. */
  readonly initial: Settings
  /** Reads the files again. Flags and variables keep their precedence. */
  read(managed?: Settings['managed']): Promise<Settings>
}
