import { mkdtemp, readdir, rmdir, stat, statfs } from 'node:fs/promises'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import { sizeText } from '../../../lib/terminal/index.ts'
import { requireStartable } from '../../data/index.ts'
import type { DoctorReply } from '../../api/index.ts'

export type Check = DoctorReply['checks'][number]

const FREE_SPACE_HINT = 'free some space, or move the data directory with --data'

export interface LocalChecksOptions {
  readonly dataDir: string
  readonly userDir: string
  readonly listen: readonly string[]
  readonly port: number
  readonly daemonRuns: boolean
}

/** The free space below which the disk check fails, because the database may then fail at any moment. */
const FREE_BYTES_FAIL = 64 * 1024 ** 2
const FREE_BYTES_WARN = 1024 ** 3

const NODE_MAJOR_MIN = 24

/** Runs the checks that need no daemon. They leave nothing behind. */
export async function localChecks(options: LocalChecksOptions): Promise<Check[]> {
  return [
    checkNode(),
    ...(await checkDataDir(options.dataDir)),
    ...checkStartable(options.dataDir),
    ...(await checkKeys([options.dataDir, options.userDir])),
    ...(options.daemonRuns || options.port === 0
      ? []
      : await Promise.all(options.listen.map((address) => checkPort(address, options.port)))),
  ]
}

function checkNode(): Check {
  const version = process.versions.node
  const isNewEnough = Number(version.split('.')[0]) >= NODE_MAJOR_MIN
  return {
    name: 'node',
    state: isNewEnough ? 'ok' : 'failed',
    detail: `Node.js ${version}`,
    ...(!isNewEnough && { hint: 'use the Node.js that comes with roost: `./roost` or `npx roost`' }),
  }
}

/** Reports a clone, or an interrupted restore. */
function checkStartable(dataDir: string): Check[] {
  try {
    requireStartable(dataDir)
    return []
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    return [{ name: 'identity', state: 'failed', detail: message, hint }]
  }
}

async function checkDataDir(dataDir: string): Promise<Check[]> {
  const existing = await nearestExisting(dataDir)
  const cause = await tryToWrite(existing)
  if (cause)
    return [
      {
        name: 'data',
        state: 'failed',
        detail: `${dataDir} is not writable: ${cause}`,
        hint:
          cause === 'ENOSPC' || cause === 'EDQUOT'
            ? FREE_SPACE_HINT
            : 'choose another directory with --data or ROOST_DATA, or fix its permissions',
      },
    ]
  const { bavail, bsize } = await statfs(existing)
  const freeBytes = bavail * bsize
  const state = freeBytes < FREE_BYTES_FAIL ? 'failed' : freeBytes < FREE_BYTES_WARN ? 'warning' : 'ok'
  return [
    { name: 'data', state: 'ok', detail: `${dataDir} ${existing === dataDir ? 'is writable' : 'can be created'}` },
    {
      name: 'disk',
      state,
      detail: `${sizeText(freeBytes)} free at ${existing}`,
      ...(state !== 'ok' && { hint: FREE_SPACE_HINT }),
    },
  ]
}

async function nearestExisting(path: string): Promise<string> {
  let existing = path
  while (existing !== dirname(existing) && !(await stat(existing).catch(() => undefined))) existing = dirname(existing)
  return existing
}

/**
 * Tries to create an entry in a directory, since permissions alone are not conclusive. Returns the error code, or
 * undefined on success.
 */
async function tryToWrite(dir: string): Promise<string | undefined> {
  try {
    await rmdir(await mkdtemp(join(dir, '.roost-doctor-')))
    return undefined
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code ?? String(cause)
  }
}

/** Checks that key and token files are accessible only to their owner. */
async function checkKeys(dirs: readonly string[]): Promise<Check[]> {
  const open: string[] = []
  let count = 0
  for (const dir of dirs)
    for (const name of await readdir(dir).catch(() => [] as string[])) {
      if (!name.endsWith('.key') && !name.endsWith('.token')) continue
      count++
      const file = join(dir, name)
      if (((await stat(file)).mode & 0o077) !== 0) open.push(file)
    }
  if (count === 0) return []
  const detail =
    open.length > 0 ? `other users can read ${open.join(', ')}` : `${count} key files, readable only by you`
  return [
    {
      name: 'keys',
      state: open.length > 0 ? 'failed' : 'ok',
      detail,
      ...(open.length > 0 && { hint: `chmod 600 ${open.join(' ')}` }),
    },
  ]
}

/** Checks that a port is available by listening on it briefly. */
function checkPort(address: string, port: number): Promise<Check> {
  const where = `port ${port} on ${address}`
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const isTaken = cause.code === 'EADDRINUSE'
      if (address === '::' && !isTaken)
        return resolve({ name: 'port', state: 'ok', detail: `${where} skipped: this machine has no IPv6` })
      resolve({
        name: 'port',
        state: 'failed',
        detail: isTaken ? `${where} is in use by another program` : `cannot listen on ${where}: ${cause.code}`,
        hint: isTaken
          ? 'choose another port with --port or the `port` setting; 0 picks a free one'
          : 'choose an address of this machine with --listen, or `listen` in the configuration',
      })
    })
    server.listen({ host: address, port, exclusive: true, ipv6Only: address.includes(':') }, () =>
      server.close(() => resolve({ name: 'port', state: 'ok', detail: `${where} is free` })),
    )
  })
}
