import { BoundedMap } from '../../../overlay/index.ts'
import { BackupFile, type ReadBackup } from './backup-file.ts'

const OPEN_COUNT_MAX = 8
/** How long backups stay open after the last request. The requests of one download follow each other sooner. */
const IDLE_MS = 15_000

/** Keeps the latest backups open, so that a download of many requests reads each index once. */
export class OpenBackups {
  readonly #backups = new BoundedMap<object, Promise<BackupFile>>(OPEN_COUNT_MAX)
  #idle: NodeJS.Timeout | undefined

  /** Opens a backup. `version` stands for its contents, so a backup that replaces it must have another. */
  open(version: object, source: string | ReadBackup): Promise<BackupFile> {
    this.#idle = this.#idle?.refresh() ?? setTimeout(() => this.#backups.clear(), IDLE_MS).unref()
    const known = this.#backups.use(version)
    if (known) return known
    const opening = BackupFile.open(source)
    this.#backups.set(version, opening)
    opening.catch(() => this.#backups.delete(version))
    return opening
  }
}
