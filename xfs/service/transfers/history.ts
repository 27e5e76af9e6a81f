import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '../../../overlay/contract/index.ts'
import { recordSchema, type TransferRecord } from './schemas.ts'

/** Persists transfers, one file each, so that they survive a daemon restart. */
export class History {
  readonly #directory: string

  private constructor(directory: string) {
    this.#directory = directory
  }

  /** Opens the history and returns its records, oldest first. Logs and skips unreadable ones. */
  static async open(directory: string, log: Log): Promise<{ history: History; records: TransferRecord[] }> {
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const records: TransferRecord[] = []
    for (const name of await readdir(directory))
      try {
        if (name.endsWith('.json'))
          records.push(recordSchema.parse(JSON.parse(await readFile(join(directory, name), 'utf8'))))
      } catch (error) {
        log.warn({ file: join(directory, name), error }, 'skipping unreadable transfer record')
      }
    records.sort((one, other) => one.createdMs - other.createdMs)
    return { history: new History(directory), records }
  }

  async save(record: TransferRecord): Promise<void> {
    const path = this.#pathOf(record.id)
    // Keep the file private, because a URL may contain a password.
    await writeFile(`${path}.new`, JSON.stringify(record), { mode: 0o600, flush: true })
    await rename(`${path}.new`, path)
  }

  async forget(id: string): Promise<void> {
    await rm(this.#pathOf(id), { force: true })
  }

  #pathOf(id: string): string {
    return join(this.#directory, `${id}.json`)
  }
}
