import type { Crypto, PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import type { Boards, CheckStatement, JobService } from '../../protocol/index.ts'
import type { DiskArchive, InputFiles } from '../../store/index.ts'
import type { Growth, Readers, Reading } from '../http/index.ts'
import type { Controllers, JobsElsewhere } from '../peers/index.ts'
import type { ExecSessions } from './exec-sessions.ts'

export interface ApiDependencies {
  readonly self: PeerId
  readonly service: JobService
  readonly launcher: BackEnd
  readonly inputs: InputFiles
  readonly controllers: Controllers
  readonly boards: Boards
  readonly archive: DiskArchive
  readonly growth: Growth
  readonly check: CheckStatement
  readonly readers: Readers
  readonly crypto: Pick<Crypto, 'hash'>
  readonly elsewhere: JobsElsewhere
  readonly sessions: ExecSessions
  readonly sendsMail: boolean
  /** Whether files of volumes can be used from here. */
  readonly hasVolumes: boolean
}

/** A request that may have to be asked elsewhere. */
export interface Asking extends Reading {
  readonly signal: AbortSignal
}
