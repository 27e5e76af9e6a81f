import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { CommandContext, Fetch } from '../../overlay/contract/index.ts'
import { COMMAND_HEADER, CONSOLE_HEADER, RoostError } from '../../overlay/index.ts'
import { keyringOf } from '../client/index.ts'
import { openUser, signStatement, userIn, type User } from '../keys/index.ts'
import type { ConsoleIdentity } from '../surface/index.ts'

/** How the console reaches the daemon and the keys of its user. */
export interface MemberClient {
  readonly fetch: Fetch
  readonly userDir: string
}

const IDENTIFY_MS_MAX = 30_000

/** Implements `Identify`. */
export async function identify({ fetch }: MemberClient, purpose: 'check' | 'login'): Promise<ConsoleIdentity> {
  const response = await fetch(purpose === 'login' ? '/console/logins' : '/console/identity', {
    method: purpose === 'login' ? 'POST' : 'GET',
    headers: { connection: 'keep-alive', [CONSOLE_HEADER]: '1' },
    signal: AbortSignal.timeout(IDENTIFY_MS_MAX),
  })
  return (await response.json()) as ConsoleIdentity
}

/** Returns a CLI command's context for one request from the page. Only the warnings in its output are kept. */
export function contextFor(
  client: MemberClient,
  { node, grid: { fingerprint }, member }: ConsoleIdentity,
  signal: AbortSignal,
): CommandContext & { readonly warnings: readonly string[] } {
  const marks = { [CONSOLE_HEADER]: '1', [COMMAND_HEADER]: randomBytes(4).toString('hex') }
  const fetch: Fetch = (input, init) =>
    client.fetch(input, {
      ...init,
      headers: { ...Object.fromEntries(new Headers(init?.headers)), ...marks },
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
    node: async () => node.id,
    submitNode: () =>
      (gateway ??= fetch('/gateway').then(async (reply) => ((await reply.json()) as { id: string }).id)),
    async sign(action, body) {
      if (!member)
        throw new RoostError('NOT_MEMBER', 'no member is logged in on this machine', { hint: 'run `roost vo login`' })
      user ??= userIn(await openUser(client.userDir), fingerprint)
      return signStatement(user, fingerprint, { action, body })
    },
    keys: keyringOf(client.userDir, fetch),
    output: {
      json: true,
      document: discard,
      record: discard,
      line: discard,
      table: discard,
      write: discard,
      progress: (text, level) => void (level === 'warning' && warnings.push(text)),
    },
    last: { get: () => undefined, set: discard },
    stateDir: join(client.userDir, 'state'),
    exit(status) {
      throw new RoostError('INTERNAL', `a console action exited with status ${status}`)
    },
  }
}
