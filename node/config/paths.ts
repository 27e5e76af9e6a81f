import { configDirectoryPath, dataDirectoryPath, SYSTEM_CONFIG_DIRECTORY } from '../data/index.ts'

/** Environment variables, in the form of `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>

export interface DefaultPaths {
  /** The directory for the daemon's persistent state. */
  readonly dataDir: string
  /** The directory for the user's key and certificates. */
  readonly userDir: string
  /** The directories with a configuration file, highest precedence first. */
  readonly configDirs: readonly string[]
}

/** Returns the paths used when no setting overrides them. See `node/data/paths.ts` for the rules. */
export function defaultPaths(env: Environment): DefaultPaths {
  const from = { env, uid: process.getuid?.() }
  const userDir = configDirectoryPath(undefined, from)
  const dirs = new Set([userDir, SYSTEM_CONFIG_DIRECTORY])
  return {
    dataDir: dataDirectoryPath(undefined, from),
    userDir,
    configDirs: [...dirs],
  }
}
