import { randomBytes } from 'node:crypto'
import { createServer } from 'node:net'
import { RoostError } from '../../../overlay/index.ts'
import {
  changeContexts,
  contextDataDir,
  findContext,
  gridIn,
  readContexts,
  requireFreeName,
  type Context,
} from '../../config/index.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'
import { get } from '../request.ts'
import { findIsolationRoute } from './isolation.ts'

/** How many ports after the first context's are tried for a new one. */
const PORTS_COUNT_MAX = 1_000
/** Ids are short, because the path of a Unix socket is limited to about 100 bytes. */
const ID_CHARS = 8

/** A grid to join or, without a fingerprint, to create. */
interface Grid {
  readonly name: string
  readonly fingerprint?: string
}

/**
 * Runs `enter`, which joins or creates a grid, in the right context. That is a new one only if the user names one that
 * does not exist: scripts rely on `ALREADY_JOINED`, and on later commands still reaching the same grid.
 */
export async function inContextFor(
  session: Session,
  { grid, flags }: { readonly grid: Grid; readonly flags: Flags },
  enter: (session: Session) => Promise<void>,
): Promise<void> {
  const {
    globals,
    host: { env },
  } = session
  const named = globals.context ?? (env['ROOST_CONTEXT'] || undefined)
  const hasDirectory = globals.data !== undefined || (globals.context === undefined && env['ROOST_DATA'])
  if (hasDirectory || (named === undefined && (env['ROOST_DEV_DIR'] || !grid.fingerprint))) return enter(session)
  const selected = findContext(named ?? readContexts(env).current, env)
  const joined = await contextInGrid(session, grid)
  if (joined && joined !== selected?.name)
    throw new RoostError('ALREADY_JOINED', `this machine is already in the grid ${grid.name}, as context ${joined}`, {
      hint: `switch to it with \`roost context use ${joined}\``,
    })
  if (selected || named === undefined) return enter(session)

  await warnOfUnisolatedJobs(session)
  const context = await addContext(session, named, grid, flags)
  try {
    await enter(session.inContext(context.name))
  } finally {
    if (!gridIn(contextDataDir(context, env)))
      await changeContexts(env, ({ contexts }) => ({ contexts: contexts.filter(({ id }) => id !== context.id) }))
    else session.output.progress(`added context ${named}; switch to it with \`roost context use ${named}\``)
  }
}

async function contextInGrid(session: Session, { fingerprint }: Grid): Promise<string | undefined> {
  for (const { name } of fingerprint ? readContexts(session.host.env).contexts : [])
    if (gridIn((await session.inContext(name).settings()).dataDir)?.fingerprint === fingerprint) return name
  return undefined
}

/** Warns if a running daemon lets its grid's jobs read this user's files, which will include the new grid's keys. */
async function warnOfUnisolatedJobs(session: Session): Promise<void> {
  for (const { name } of readContexts(session.host.env).contexts) {
    const report = await findIsolationRoute(session)
      .then(({ route }) => get<{ state: string }>({ fetch: session.inContext(name).fetchAnyVersion }, route))
      .catch(() => undefined)
    if (report?.state === 'off')
      session.output.progress(
        `warning: jobs in context ${name} are not isolated, so they can read this grid's keys too; run \`roost --context ${name} node isolation on\``,
        'warning',
      )
  }
}

async function addContext(session: Session, name: string, grid: Grid, flags: Flags): Promise<Context> {
  const { env } = session.host
  const { contexts, current } = readContexts(env)
  // A retry gets the same directory, and so the node key for which the ticket may already have been redeemed.
  let id = grid.fingerprint?.slice(0, ID_CHARS)
  while (id === undefined || contexts.some((other) => other.id === id)) id = randomBytes(ID_CHARS / 2).toString('hex')
  const given = typeof flags['port'] === 'string' ? { port: flags['port'] } : undefined
  const { port } = await session.inContext(contexts[0]?.name ?? current).settings(given)
  const context = { name, id, port: given || port === 0 ? port : await nextPort(port, contexts, !flags['client']) }
  await changeContexts(env, (stored) => {
    requireFreeName(name, stored)
    return { contexts: [...stored.contexts, context] }
  })
  return context
}

/** Returns a port that no context uses. It stays the same, so that tickets and firewall rules survive a restart. */
async function nextPort(after: number, contexts: readonly Context[], mustBeFree: boolean): Promise<number> {
  for (let port = after + 1; port <= Math.min(after + PORTS_COUNT_MAX, 65_535); port++)
    if (!contexts.some((context) => context.port === port) && (!mustBeFree || (await isFree(port)))) return port
  throw new RoostError('PORT_TAKEN', `no port after ${after} is free`, { hint: 'choose one with --port' })
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen({ port, host: '127.0.0.1' }, () => server.close(() => resolve(true)))
  })
}
