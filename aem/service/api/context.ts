import type { Host, Nodes } from '../../../overlay/contract/index.ts'
import type { Crypto, PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import type {
  LogGroups,
  CheckStatement,
  JobAgent,
  JobPolicy,
  ControllerPorts,
  JobView,
  JobDescription,
} from '../../protocol/index.ts'
import type { InputKeeper } from '../keepers/index.ts'
import type { InputReader } from '../staging/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import type { DiskArchive } from '../../store/index.ts'
import type { LogNotifier, ReadAccess, Reading } from '../http/index.ts'
import type { ControllerClient, RemoteJobs } from '../peers/index.ts'
import type { ExecSessions } from './exec-sessions.ts'

export interface ApiDependencies {
  readonly self: PeerId
  readonly nodes: Nodes
  readonly agent: JobAgent
  readonly launcher: BackEnd
  readonly inputs: InputFiles
  readonly inputKeeper: InputKeeper
  readonly inputReader: InputReader
  readonly controllers: ControllerClient
  readonly logGroups: LogGroups
  readonly archive: DiskArchive
  readonly growth: LogNotifier
  readonly check: CheckStatement
  readonly readers: ReadAccess
  readonly crypto: Pick<Crypto, 'hash'>
  readonly remoteJobs: RemoteJobs
  readonly sessions: ExecSessions
  readonly policyOf: (job: Pick<JobView, 'owner' | 'description'>) => JobPolicy
  /** Throws unless the job's named queue admits it. */
  readonly requireWithinQueue: (owner: string, description: JobDescription) => void
  readonly trust: Pick<Host['trust'], 'expiryOf' | 'members' | 'handovers'>
  readonly sendsMail: boolean
  readonly misfitOf: ControllerPorts['misfitOf']
  /** Whether this node can access volumes. */
  readonly hasVolumes: boolean
}

/** The context of an API request, which may have to be forwarded to another node. */
export interface ApiRequest extends Reading {
  readonly signal: AbortSignal
  /** Set if the caller accepts an answer that may be out of date. Call it when giving one. */
  readonly markStale?: (() => void) | undefined
}
