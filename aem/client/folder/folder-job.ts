import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { LocalInput } from '../../data/folders/scan/index.ts'
import type { JobDescription, JobFields } from '../../protocol/index.ts'
import type { LeftOut } from '../left-out.ts'

/** What sending a folder needs from its caller. The client library has no `output`, and is never prompted. */
export type FolderContext = Pick<CommandContext, 'fetch' | 'node' | 'submitNode' | 'sign' | 'stateDir'> &
  Partial<Pick<CommandContext, 'output' | 'signal'>>

export interface FolderJob {
  readonly raw: JobFields
  readonly description: JobDescription
  /** The absolute path of the submit directory. */
  readonly directory: string
  /** The files, directories and patterns to send in addition to `stage.here`. */
  readonly inputs: readonly (LocalInput & { readonly isItem?: boolean })[]
  /** True if the user has agreed to send a home directory or a large folder. */
  readonly yes: boolean
  /** True to leave out the ignored files that earlier jobs wrote. */
  readonly fresh: boolean
  /** Receives the path of each of those that is sent. */
  readonly sentResults: Set<string>
  /** The earlier runs of a job that is repeated as a whole. */
  readonly replaces?: readonly string[] | undefined
  /** Receives what stays behind although the job may need it, if there is any. */
  readonly onLeftOut: (leftOut: LeftOut) => void
  /** Receives the `contentDigestOf` the files, if they are sent as a snapshot. */
  readonly onDigest?: ((digest: string) => void) | undefined
}

export async function callDaemon(context: FolderContext, path: string, init?: RequestInit): Promise<unknown> {
  return (await context.fetch(`http://roost/aem${path}`, init)).json()
}
