import { mkdir, readdir, rm, rmdir, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import {
  describeFailedPlugins,
  describeProcess,
  requestInvite,
  startDaemon,
  stopDaemon,
  waitUntilGone,
  type ProcessIdentity,
} from '../client/index.ts'
import type { Environment } from '../config/index.ts'
import { compileCacheVariable } from './compile-cache.ts'
import {
  daemonOf,
  fetchOf,
  isRunning,
  recordDaemon,
  readGrid,
  requireGrid,
  restartHint,
  writeGrid,
  type DevDaemon,
  type DevGrid,
} from './grid-file.ts'
import { killOrphanedUnits } from './orphaned-units.ts'
import { applyPartition } from './partition.ts'

/** The dependencies and options for managing a dev grid. */
export interface DevTools {
  /** The path of roost's entry script. */
  readonly entry: string
  readonly env: Environment
  /** Extra settings for all daemons, in the format of the configuration file. */
  readonly settings?: Readonly<Record<string, unknown>>
  /** Aborts the operation and stops the daemons that it started. */
  readonly signal: AbortSignal
  progress(text: string, level?: 'warning'): void
}

/** The largest dev grid. Each daemon needs about 120 MB, so use the simulator for more. */
export const DAEMON_COUNT_MAX = 64

/** How many daemons start concurrently. Start-up is CPU-bound, so more than one per core does not help. */
const START_CONCURRENCY = Math.min(4, availableParallelism())

/**
 * The programs that dev daemons detect. Probing the default list of about 30 takes longer than the rest of start-up.
 */
const SOFTWARE = ['bash', 'awk', 'perl', 'python3']

/** The maximum number of attempts to join, if attempts time out. */
const JOIN_TRIES_COUNT = 5
const RETRYABLE_CODES: readonly string[] = ['PEER_UNREACHABLE', 'CALL_TIMEOUT', 'CONNECTION_LOST']

/** The lifetime of a dev grid's tickets, which are normally used within a minute. */
const TICKET_TTL_MS = 600_000

/** How long a new grid may take to discover its daemons, and how often that is checked. */
const DISCOVERY_MS_MAX = 20_000
const DISCOVERY_POLL_MS = 100

/**
 * Starts `count` daemons on free loopback ports, each with its own key and data directory. The first creates the grid
 * and the others join with tickets. The grid has its own members, so the real user's files are untouched. They own the
 * daemons in turn. Throws `CONFLICT` if a grid is already running in `dir`.
 */
export async function startGrid(
  dir: string,
  count: number,
  tools: DevTools,
  membersCount: number = 1,
): Promise<DevGrid> {
  await refuseRunning(dir)
  await prepare(dir, membersCount, tools)
  const daemons: DevDaemon[] = []
  const waiting = Array.from({ length: count - 1 }, (_, index) => index + 2)
  try {
    daemons.push(await start(dir, 1, ['--grid', 'dev'], tools))
    await recordDaemon(dir, daemons[0]!)
    tools.progress(`1 of ${count} daemons is up and has created the grid`)
    const work = async (): Promise<void> => {
      for (let number = waiting.shift(); number !== undefined; number = waiting.shift()) {
        const daemon = await startJoining(dir, number, daemons[0]!, tools)
        // Record each daemon at once, so that `dev down` can stop it after an interrupted start.
        await recordDaemon(dir, daemon)
        daemons.push(daemon)
        tools.progress(`${daemons.length} of ${count} daemons are up`)
      }
    }
    const workers = Array.from({ length: START_CONCURRENCY }, async () => {
      try {
        await work()
      } catch (error) {
        waiting.length = 0
        throw error
      }
    })
    for (const result of await Promise.allSettled(workers)) if (result.status === 'rejected') throw result.reason
    await waitUntilFound(daemons[0]!, count, tools)
    return await requireGrid(dir)
  } catch (error) {
    await stopGrid(dir, tools).catch(() => {})
    throw error
  }
}

/** Adds daemons to a running grid, and waits until it finds them. */
export async function addDaemons(dir: string, count: number, tools: DevTools): Promise<DevDaemon[]> {
  const { daemons, sides } = await requireGrid(dir)
  const running = daemons.filter(isRunning)
  const [inviter] = running
  const lastNumber = daemons.at(-1)?.number ?? 0
  if (!inviter) throw new RoostError('CONFLICT', 'no daemon of the dev grid is running', { hint: restartHint(1) })
  if (sides)
    throw new RoostError('CONFLICT', 'the dev grid is partitioned', { hint: 'run `roost dev partition --heal` first' })
  if (lastNumber + count > DAEMON_COUNT_MAX)
    throw new RoostError('USAGE', `a dev grid can have ${DAEMON_COUNT_MAX} daemons, and this one has ${lastNumber}`)
  const added: DevDaemon[] = []
  for (let number = lastNumber + 1; number <= lastNumber + count; number++) {
    const daemon = await startJoining(dir, number, inviter, tools)
    await recordDaemon(dir, daemon)
    added.push(daemon)
  }
  await waitUntilFound(inviter, running.length + count, tools)
  return added
}

/** Kills a daemon with SIGKILL and waits for it to exit. */
export async function killDaemon(dir: string, number: number): Promise<DevDaemon> {
  const daemon = await daemonOf(dir, number)
  if (!isRunning(daemon))
    throw new RoostError('CONFLICT', `daemon ${number} is not running`, { hint: restartHint(number) })
  process.kill(daemon.process.pid, 'SIGKILL')
  await waitUntilGone(daemon.process)
  return daemon
}

/** Restarts a daemon with its existing data, stopping it first if necessary. */
export async function restartDaemon(dir: string, number: number, tools: DevTools): Promise<DevDaemon> {
  const before = await daemonOf(dir, number)
  if (isRunning(before)) await stop(before, tools)
  const daemon = await start(dir, number, [], tools)
  await recordDaemon(dir, daemon)
  const grid = await requireGrid(dir)
  if (grid.sides) await applyPartition(grid, tools.signal)
  return daemon
}

/**
 * Replaces a daemon with a new node, deleting its data and key. Daemon 1 holds the authority and issues the ticket, so
 * it cannot be replaced.
 */
export async function replaceDaemon(dir: string, number: number, tools: DevTools): Promise<DevDaemon> {
  const before = await daemonOf(dir, number)
  const authority = await daemonOf(dir, 1)
  if (number === authority.number)
    throw new RoostError('CONFLICT', "cannot replace daemon 1: it holds the grid's authority")
  if (isRunning(before)) await stop(before, tools)
  await rm(before.dataDir, { recursive: true, force: true })
  const daemon = await startJoining(dir, number, authority, tools)
  await recordDaemon(dir, daemon)
  return daemon
}

/**
 * Stops all daemons and deletes the grid's files, but no other files in `dir`. Returns how many daemons were running.
 */
export async function stopGrid(dir: string, tools: Pick<DevTools, 'signal'>): Promise<number> {
  const grid = await requireGrid(dir)
  const running = grid.daemons.filter(isRunning)
  await Promise.all(running.map((daemon) => stop(daemon, tools)))
  await killOrphanedUnits(dir)
  await clear(dir, grid)
  return running.length
}

async function start(dir: string, number: number, args: readonly string[], tools: DevTools): Promise<DevDaemon> {
  const dataDir = join(dir, String(number))
  const name = `dev-${number}`
  const member = memberOf(await requireGrid(dir), number)
  const { pid, status } = await startDaemon({
    entry: tools.entry,
    args: ['--config', configFile(dir, member), '--name', name, ...args],
    env: daemonEnvironment(tools.env),
    dataDir,
    signal: tools.signal,
  })
  const warnings = describeFailedPlugins(status)
  for (const warning of warnings) tools.progress(`warning: ${name}: ${warning}`, 'warning')
  const identity: ProcessIdentity = describeProcess(pid) ?? { pid, started: 'ended' }
  return { number, id: status.id, name, address: status.addresses[0] ?? '', dataDir, process: identity }
}

/**
 * Starts a daemon that joins the grid. A busy machine may respond too slowly, so timeouts are retried with a new
 * ticket.
 */
async function startJoining(dir: string, number: number, authority: DevDaemon, tools: DevTools): Promise<DevDaemon> {
  for (let triesLeft = JOIN_TRIES_COUNT - 1; ; triesLeft--) {
    try {
      return await start(dir, number, ['--join', await ticket(dir, authority, tools)], tools)
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (triesLeft === 0 || !RETRYABLE_CODES.includes(code)) throw thrown
      tools.progress(`daemon ${number} timed out while joining; retrying`)
      // Discard the key, and any credentials from a reply that arrived too late.
      await rm(join(dir, String(number)), { recursive: true, force: true })
    }
  }
}

/** Waits until a daemon finds `count` nodes, or warns. A daemon reports that it is up before the others know of it. */
async function waitUntilFound(daemon: DevDaemon, count: number, tools: DevTools): Promise<void> {
  const body = JSON.stringify({ where: 'true', count })
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  const untilMs = performance.now() + DISCOVERY_MS_MAX
  for (;;) {
    const { nodes } = (await (await fetchOf(daemon, tools.signal)('/find', init)).json()) as { nodes: unknown[] }
    if (nodes.length === count) return
    if (performance.now() > untilMs)
      return tools.progress(`warning: ${daemon.name} has found only ${nodes.length} of ${count} daemons`, 'warning')
    await sleep(DISCOVERY_POLL_MS)
  }
}

/** Builds a dev daemon's environment, without the `ROOST_` settings meant for the user's own daemon. */
function daemonEnvironment(env: Environment): NodeJS.ProcessEnv {
  const kept = Object.entries(env).filter(
    ([name]) => !name.startsWith('ROOST_') || ['ROOST_BUILT', 'ROOST_DEDICATED', 'ROOST_NAT64'].includes(name),
  )
  // These daemons all sleep together, so they need no logind, and the hardware says nothing about any one of them.
  return {
    ...Object.fromEntries(kept),
    DBUS_SYSTEM_BUS_ADDRESS: '',
    ROOST_SIGNS_DIR: '/dev/null',
    ...compileCacheVariable(),
  }
}

async function stop(daemon: DevDaemon, tools: Pick<DevTools, 'signal'>): Promise<void> {
  try {
    await stopDaemon(fetchOf(daemon, tools.signal), '/shutdown')
  } catch {
    // The daemon did not stop in time. Killing it is safe, because acknowledged data is on disk.
    if (isRunning(daemon)) process.kill(daemon.process.pid, 'SIGKILL')
    await waitUntilGone(daemon.process)
  }
}

async function ticket(dir: string, authority: DevDaemon, tools: DevTools): Promise<string> {
  const reply = await requestInvite(userDir(dir, 1), fetchOf(authority, tools.signal), { ttlMs: TICKET_TTL_MS })
  return reply.ticket
}

async function refuseRunning(dir: string): Promise<void> {
  const grid = await readGrid(dir)
  const running = grid?.daemons.filter(isRunning) ?? []
  if (running.length > 0)
    throw new RoostError('CONFLICT', `a dev grid with ${running.length} daemons is already running in ${dir}`, {
      data: { dir, running: running.map((daemon) => daemon.number) },
      hint: 'inspect it with `roost nodes`, or stop it with `roost dev down`',
    })
  if (grid) {
    await killOrphanedUnits(dir)
    await clear(dir, grid)
  }
  const others = await readdir(dir).catch(() => [])
  if (others.length > 0)
    throw new RoostError('CONFLICT', `${dir} is not empty and does not contain a dev grid`, {
      hint: 'set ROOST_DEV_DIR to an empty or new directory',
    })
}

async function prepare(dir: string, membersCount: number, { settings }: DevTools): Promise<void> {
  const shared = { listen: ['127.0.0.1'], port: 0, 'api-port': 0, software: SOFTWARE, ...settings }
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 })
    for (let member = 1; member <= membersCount; member++) {
      const config = { user: userDir(dir, member), ...(member > 1 && { 'user-name': `member-${member}` }), ...shared }
      // JSON is valid YAML.
      await writeFile(configFile(dir, member), `${JSON.stringify(config, undefined, 2)}\n`, { mode: 0o600 })
    }
    await writeGrid(dir, { version: 1, daemons: [], ...(membersCount > 1 && { membersCount }) })
  } catch (cause) {
    throw new RoostError('DIRECTORY_UNWRITABLE', `cannot write to ${dir}: ${(cause as Error).message}`, {
      cause,
      hint: 'set ROOST_DEV_DIR to a writable directory',
    })
  }
}

/** Removes the entries that `startGrid` created, and then the directory if it is empty. */
async function clear(dir: string, grid: DevGrid): Promise<void> {
  const started = grid.daemons.map((daemon) => String(daemon.number))
  const numbered = (await readdir(dir)).filter((name) => /^(\d{1,3}|user-\d+|config-\d+\.yaml)$/.test(name))
  for (const name of new Set([...started, ...numbered, 'user', 'config.yaml', 'last.json', 'grid.json']))
    await rm(join(dir, name), { recursive: true, force: true })
  await rmdir(dir).catch(() => {})
}

/** Returns the number of the member who owns a daemon. Member 1 is the admin, as whom commands act. */
export function memberOf({ membersCount = 1 }: DevGrid, number: number): number {
  return 1 + ((number - 1) % membersCount)
}

function userDir(dir: string, member: number): string {
  return join(dir, member === 1 ? 'user' : `user-${member}`)
}

export function configFile(dir: string, member: number): string {
  return join(dir, member === 1 ? 'config.yaml' : `config-${member}.yaml`)
}
