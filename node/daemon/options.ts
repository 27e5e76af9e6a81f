import type { ManagedConfiguration } from '../../overlay/contract/index.ts'
import type { AttributeValue, CellSettings } from '../../overlay/index.ts'
import type { SensorOptions } from '../sensors/index.ts'
import type { OfferChange } from '../lending/index.ts'
import type { Configuration } from './reload.ts'

/** The daemon's start-up options, after flags, environment and configuration files have been merged. */
export interface DaemonOptions {
  /** The directory for keys, credentials, the database and sockets. Only one daemon can use it at a time. */
  readonly dataDir: string
  /** The directory for the key and certificates of the user who creates or joins the grid. */
  readonly userDir: string
  /** The node's display name. Default: the host name. */
  readonly name: string
  /** The user name to put in the member certificate. */
  readonly userName: string
  /** The IP addresses to listen on, at `port`. Port 0 picks a free one. */
  readonly listen: readonly string[]
  readonly port: number
  /** Multiaddrs to advertise in tickets and descriptors, ahead of the addresses of this machine's interfaces. */
  readonly announce?: readonly string[]
  /** Whether to find the grid's nodes on the local network by multicast DNS. */
  readonly mdns?: boolean
  /** The loopback port of the HTTP API. 0 picks a free one. */
  readonly apiPort: number
  /** A ticket to redeem at start-up. Without a ticket or saved credentials, the daemon creates a new grid. */
  readonly ticket?: string
  /** Whether to join as a client. Without a ticket, the daemon keeps the mode in which it joined. */
  readonly isClient?: boolean
  /** The name of a new grid. Default: a generated name. */
  readonly gridName?: string
  /** Changes to what the machine lends, which are stored before any job can start. */
  readonly offer?: OfferChange
  /** The plugins to run, by built-in or package name, with their settings. */
  readonly plugins: Readonly<Record<string, Readonly<Record<string, unknown>>>>
  /** Custom attributes set by the operator. */
  readonly labels: Readonly<Record<string, AttributeValue>>
  /** Sensors for custom dynamic attributes, by name. */
  readonly sensors: Readonly<Record<string, SensorOptions>>
  /** Programs to look for on the PATH and advertise in `Software`. */
  readonly software: readonly string[]
  /** What the fleet profile adds. Its settings and sensors are already merged into the other options. */
  readonly managed?: ManagedConfiguration | undefined
  readonly discovery?: CellSettings
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error'
  /** JSON lines, or human-readable lines for a terminal. */
  readonly logFormat: 'json' | 'pretty'
  /** The size in bytes at which `daemon.log` is rotated, and the number of older files to keep. */
  readonly logSize: number
  readonly logFiles: number
  /** Whether to log to `daemon.log` even if stderr goes elsewhere. */
  readonly isService?: boolean
  /** How long the event loop may stall before the process is killed. */
  readonly watchdogMs?: number | undefined
  readonly configuration: Configuration
  /** Called once the daemon holds its data directory and is in a grid. */
  readonly onJoined?: () => Promise<void>
}
