import type { ManagedConfiguration } from '../../overlay/contract/index.ts'
import type { AttributeValue, AvailabilitySetting, CellSettings } from '../../overlay/index.ts'

/** The daemon's settings, after flags, environment and configuration files have been merged. */
export type DaemonSettings = {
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
  /** Multiaddrs, without peer ids, at which this machine reaches nodes of the grid that do not advertise them. */
  readonly connect?: readonly string[] | undefined
  /** Whether to find the grid's nodes on the local network by multicast DNS. */
  readonly mdns?: boolean
  /** Whether this machine stays up. Default: `auto`. */
  readonly availability?: AvailabilitySetting | undefined
  /** Whether the data directory is lost at power-off. The other settings already include what follows from that. */
  readonly ephemeral?: boolean
  /** Whether the user's jobs resume by default. */
  readonly resume?: boolean
  /** The loopback port of the HTTP API. 0 picks a free one. */
  readonly apiPort: number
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
  /** The number of connections that an idle node stays within. */
  readonly idleConnections?: number | undefined
  readonly discovery?: CellSettings & {
    readonly fanOut?: number | undefined
    readonly hasFallbacks?: boolean | undefined
  }
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error'
  /** The size in bytes at which `daemon.log` is rotated, and the number of older files to keep. */
  readonly logSize: number
  readonly logFiles: number
}

/** The configuration of a sensor, which measures custom attributes of this machine. */
export interface SensorOptions {
  /** A command for bash, or a program and its arguments. */
  readonly run?: string | readonly string[] | undefined
  /** Instead of `run`, a module whose default export is a function that returns the reading. */
  readonly module?: string | undefined
  readonly everyMs: number
  readonly timeoutMs: number
}
