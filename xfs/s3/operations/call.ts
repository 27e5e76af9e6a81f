import type { AbortSignalLike } from '../../../overlay/index.ts'
import type { DataHost, FileReader, FileWriter, Member, ParcelQueue, Volumes } from '../../protocol/index.ts'
import type { Body, S3Request, XmlFields } from '../wire/index.ts'

/** The parts of the file plugin that the gateway uses. */
export interface Grid {
  readonly host: Pick<DataHost, 'runtime' | 'log'>
  readonly volumes: Volumes
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly smallPuts: ParcelQueue
  /** Returns a member's name, or the id if the name is unknown. */
  memberName(id: string): string
  /** Creates a volume with the default policy. */
  makeVolume(name: string, member: Member): Promise<unknown>
}

/** What an access key may do. */
export interface Account {
  readonly member: string
  readonly isReadOnly: boolean
  /** The volumes to which the key is limited, if it is. */
  readonly volumes: readonly string[] | undefined
  /** Returns the member's credentials for a volume. */
  credentialsFor(volume: string): Promise<Member>
}

/** An authenticated request. */
export interface Call extends S3Request {
  readonly grid: Grid
  readonly account: Account
  readonly body: Body
  readonly signal: AbortSignalLike
  /** Keeps the client waiting through a long operation, whose reply must be an XML document with the status 200. */
  keepAlive(): void
  /** Registers a cleanup for the case that the request fails. */
  onFailure(cleanUp: () => void): void
}

export interface Reply {
  /** Default: 200. */
  readonly status?: number
  readonly headers?: Readonly<Record<string, string | number>>
  readonly xml?: readonly [root: string, fields: XmlFields]
  /** An object's bytes. Each buffer is freed once it has been sent. */
  readonly data?: AsyncIterable<Uint8Array>
}
