import type { Attributes } from '../attributes/index.ts'

/** The part of a daemon's configuration that comes from its fleet profile. The owner's own takes precedence. */
export interface ManagedConfiguration {
  /** Settings and sensors are written as in a configuration file. */
  readonly settings?: Readonly<Record<string, unknown>> | undefined
  readonly sensors?: Readonly<Record<string, unknown>> | undefined
  readonly labels?: Attributes | undefined
  /** Additional entries for `Software`. */
  readonly software?: readonly string[] | undefined
  readonly packages?: ManagedPackages | undefined
}

/** Software outside the system's directories that all jobs may read. */
export interface ManagedPackages {
  readonly directory: string
  /** The directories to put first on a job's PATH. */
  readonly path: readonly string[]
}

/** Lets the fleet plugin configure and restart its daemon. */
export interface Management {
  /** The daemon's data directory. */
  readonly dataDir: string
  /** The directory from which roost runs. */
  readonly home: string
  current(): ManagedConfiguration
  /** Applies and stores a configuration, and measures the machine again. If it throws, nothing has changed. */
  configure(managed: ManagedConfiguration): Promise<void>
  /** Returns the entries that the owner has overridden, such as `labels.Site` or `settings.plugins.aem.cores`. */
  overridden(): string[]
  /** Returns the static attributes without the managed labels and software, and without those of plugins. */
  ownAttributes(): Attributes
  /** Returns whether managed settings are waiting for a restart. */
  needsRestart(): boolean
  /** Returns whether roost's files have been replaced since the daemon started. */
  isReplaced(): boolean
  /** Returns the error of each plugin that has failed, once all have had their turn to start. */
  pluginErrors(): Promise<string[]>
  /** Stops the daemon cleanly and starts the installed version in its place. */
  restart(): void
}
