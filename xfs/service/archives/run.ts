import type { Failures } from '../../copy/index.ts'
import type { FileReader, FileWriter, Stores } from '../../protocol/index.ts'
import type { ArchiveSite } from './archive-site.ts'
import type { Archive } from './settings.ts'
import type { ObjectSession } from './stored-objects.ts'

/** What one attempt at archiving or recalling works with. */
export interface Run {
  readonly self: string
  readonly archive: Archive
  readonly site: ArchiveSite
  readonly volume: ObjectSession
  readonly isEncrypted: boolean
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly stores: Stores
  /** The counters of the transfer. */
  readonly done: { bytes: number; filesCount: number; freedCount?: number | undefined }
  readonly failures: Failures
  readonly signal: AbortSignal
}
