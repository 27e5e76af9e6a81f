import { join } from 'node:path'
import type { Fetch, MemberContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { keyringOf, type ParentJobClient } from '../../client/index.ts'
import { openUser, signStatement, userIn, type User } from '../../keys/index.ts'

/** A daemon, and the keys with which to call it. */
export interface MemberConnection {
  readonly fetch: Fetch
  readonly node: string
  /** The node for which submissions are signed. If absent, the daemon is asked, because a client's gateway can change. */
  readonly submitNode?: string | undefined
  readonly fingerprint: string
  readonly userDir: string
  readonly stateDir?: string | undefined
  /** False if nobody is logged in on the machine. */
  readonly hasMember: boolean
  /** The user's `resume` setting. */
  readonly resume?: boolean | undefined
  /** Set inside a job, which has no keys. */
  readonly parentJob?: ParentJobClient
}

/** Returns a CLI command's context for one HTTP request. `headers` are added to everything that it sends. */
export function memberContext(
  connection: MemberConnection,
  signal: AbortSignal,
  headers: Readonly<Record<string, string>> = {},
): MemberContext {
  const { node, fingerprint, parentJob, userDir, stateDir = join(userDir, 'state') } = connection
  const fetch: Fetch = (input, init) =>
    connection.fetch(input, {
      ...init,
      headers: { ...Object.fromEntries(new Headers(init?.headers)), ...headers },
      signal: init?.signal ?? signal,
    })
  const warnings: string[] = []
  const discard = (): void => {}
  let user: User | undefined
  let gateway: Promise<string> | undefined
  return {
    fetch,
    signal,
    warnings,
    node: async () => node,
    submitNode: async () =>
      connection.submitNode ??
      (gateway ??= fetch('/gateway').then(async (reply) => ((await reply.json()) as { id: string }).id)),
    resumesJobs: async () => connection.resume === true,
    async sign(action, body) {
      if (!connection.hasMember)
        throw new RoostError('NOT_MEMBER', 'no member is logged in on this machine', { hint: 'run `roost vo login`' })
      user ??= userIn(await openUser(userDir), fingerprint)
      return signStatement(user, fingerprint, { action, body })
    },
    keys: keyringOf(userDir, fetch, fingerprint),
    ...(parentJob && { sign: parentJob.sign, keys: parentJob.keys, submitNode: parentJob.submitNode }),
    output: {
      json: true,
      document: discard,
      list: async () => {},
      printed: async () => {},
      record: discard,
      line: discard,
      table: discard,
      write: discard,
      progress: (text, level) => void (level === 'warning' && warnings.push(text)),
    },
    last: { get: () => undefined, set: discard },
    stateDir,
    exit(status) {
      throw new RoostError('INTERNAL', `a request handler exited with status ${status}`)
    },
  }
}
