import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, RoostError, loadMemberNames } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { parseLongDurationMs } from '../../lib/terminal/index.ts'
import type { HeldLocks, LockedFile } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, textOf, type GridPath } from './grid-path.ts'
import { loadNodeNames } from './node-names.ts'

export interface LockCommandOptions {
  readonly shared?: true
  /** How long to wait for the lock. */
  readonly wait?: string
}

/** How long the daemon waits for the lock during one request. */
const WAIT_MS = 20_000
/** How long to try releasing a lock. It expires soon afterwards anyway. */
const UNLOCK_MS = 5_000
/** Shells report a process killed by a signal as this number plus the signal's number. */
const SIGNAL_STATUS = 128

/** Implements `roost fs lock`: runs a local program while holding a lock, and exits with the program's status. */
export async function lock(
  context: CommandContext,
  path: string,
  command: readonly string[],
  options: LockCommandOptions,
): Promise<void> {
  const grid = new GridFiles(context)
  const location = gridPath(path)
  const held = await acquireLock(grid, location, options)
  const address = `/volumes/${location.volume}/locks/${held.inode}/${held.handle}`
  const over = new AbortController()
  const child = spawn(command[0]!, command.slice(1), { stdio: 'inherit' })
  const ended = once(child, 'close') as Promise<[status: number | null, signal: NodeJS.Signals | null]>
  const lost = renewLock(grid, location, { address, renewMs: held.renewMs, signal: over.signal }).catch(
    (thrown: unknown) => {
      child.kill()
      throw thrown
    },
  )
  // The error is reported after the program has exited.
  lost.catch(() => {})
  try {
    const [status, signal] = await ended.catch((thrown: unknown) => {
      throw new RoostError('USAGE', `cannot run ${command[0]}: ${(thrown as Error).message}`, { cause: thrown })
    })
    over.abort()
    await lost
    context.exit(status ?? SIGNAL_STATUS + constants.signals[signal!])
  } finally {
    over.abort()
    await grid.send(location.volume, 'DELETE', address, undefined, AbortSignal.timeout(UNLOCK_MS)).catch(() => {})
  }
}

/** Implements `roost fs locks`. */
export async function listLocks(context: CommandContext, path: string): Promise<void> {
  const { volume, path: file } = gridPath(path)
  const query = new URLSearchParams({ path: file })
  const { locks } = await new GridFiles(context).send<HeldLocks>(volume, 'GET', `/volumes/${volume}/locks?${query}`)
  context.output.document({ locks })
  const nodeName = await loadNodeNames(context)
  const members = await loadMemberNames(context)
  const rows = locks.map(({ node, member, from, until, isExclusive }) => ({
    node: nodeName(node),
    member: members.short(member),
    bytes: `${from}-${until === undefined ? '' : until - 1}`,
    kind: isExclusive ? 'exclusive' : 'shared',
  }))
  context.output.table(rows, ['node', 'member', 'bytes', 'kind'])
}

/** Waits for the lock and acquires it. Creates the file if it does not exist. */
async function acquireLock(
  grid: GridFiles,
  location: GridPath,
  { shared, wait }: LockCommandOptions,
): Promise<LockedFile> {
  const untilMs = performance.now() + (wait === undefined ? Infinity : readWaitMs(wait))
  for (;;) {
    const waitMs = Math.floor(Math.max(0, Math.min(WAIT_MS, untilMs - performance.now())))
    const wanted = { path: location.path, isExclusive: !shared, waitMs }
    try {
      return await grid.send(location.volume, 'POST', `/volumes/${location.volume}/locks`, wanted)
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (code === 'ENOENT') await makeEmpty(grid, location)
      else if (code !== 'EAGAIN' || performance.now() >= untilMs) throw thrown
    }
  }
}

async function makeEmpty(grid: GridFiles, location: GridPath): Promise<void> {
  const onlyNew = { mode: 0o666, headers: { 'if-none-match': '*' } }
  await grid.write(location, new Uint8Array(0), onlyNew).catch((thrown: unknown) => {
    if (asRoostError(thrown).code !== 'EEXIST') throw thrown
  })
}

interface RenewalOptions {
  readonly address: string
  readonly renewMs: number
  readonly signal: AbortSignal
}

/**
 * Renews the lock until the signal aborts. Rejects if the lock was lost, in which case another client may already hold
 * it.
 */
async function renewLock(
  grid: GridFiles,
  location: GridPath,
  { address, renewMs, signal }: RenewalOptions,
): Promise<void> {
  while (await sleep(renewMs, true, { signal }).catch(() => false))
    await grid.send(location.volume, 'PUT', address).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'ENOLCK') return
      throw new RoostError('ENOLCK', `lost the lock on ${textOf(location)}; the command was terminated`, {
        cause: thrown,
      })
    })
}

/** Parses `--wait`. As in flock(1), a bare number is seconds, however large. */
function readWaitMs(text: string): number {
  const waitMs = /^\d+$/.test(text) ? Number(text) * 1_000 : parseLongDurationMs(text)
  if (waitMs !== undefined) return waitMs
  throw new RoostError('USAGE', `--wait: "${text}" is not a duration`, {
    hint: 'write 30s or 5m, or 0 to fail at once',
  })
}
