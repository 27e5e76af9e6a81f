import { chmodSync, existsSync, lstatSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { RoostError, shape, type ShapeOf } from '../../overlay/index.ts'
import { GUEST_FILE } from './names.ts'
import { hasGrid, type PathEnvironment } from './paths.ts'

/**
 * Where daemons offer their sockets to other Unix users. Each account has a directory with a random name, which nobody
 * can occupy in advance. Anyone can create such a directory, so only its owner says whose daemon is behind a socket.
 */

const PREFIX = 'roost-shared-'
type Variables = PathEnvironment['env']

export interface SharedSocket {
  readonly path: string
  readonly uid: number
}

const guestFileShape = shape.record({
  uid: shape.integer(),
  account: shape.text(256),
  node: shape.peerId,
  grid: shape.record({ name: shape.text(64), fingerprint: shape.text(64) }),
})
/** The shared daemon that a user has chosen. */
export type ChosenDaemon = ShapeOf<typeof guestFileShape>

/** Returns the shared daemon that stands in for a data directory's own, if there is one. */
export function chosenDaemonIn(dataDir: string): ChosenDaemon | undefined {
  const file = join(dataDir, GUEST_FILE)
  if (!existsSync(file) || hasGrid(dataDir)) return undefined
  try {
    return guestFileShape(JSON.parse(readFileSync(file, 'utf8')), GUEST_FILE)
  } catch (cause) {
    throw new RoostError('CONFIG_MALFORMED', `${file} is damaged`, {
      cause,
      hint: 'delete it and run `roost vo login`',
    })
  }
}

/** Throws `ALREADY_JOINED` if a shared daemon stands in for a data directory's own. */
export function requireNotGuest(dataDir: string): void {
  const chosen = chosenDaemonIn(dataDir)
  if (chosen)
    throw new RoostError(
      'ALREADY_JOINED',
      `you are in the grid ${chosen.grid.name} through the daemon of ${chosen.account}`,
      {
        hint: 'you need no daemon of your own; to start one anyway, run `roost leave` first or add `--context NEW-NAME`',
      },
    )
}

export function sharedSocketName(node: string): string {
  return `${node.slice(-16)}.sock`
}

/** Returns this account's directory, creating it if necessary. It is never removed, so its name stays with the account. */
export function ownSharedDirectory(env: Variables): string {
  const own = sharedDirectories(env).find(({ uid }) => uid === process.getuid?.())
  const path = own?.path ?? mkdtempSync(join(rootOf(env), PREFIX))
  chmodSync(path, 0o755)
  return path
}

export function listSharedSockets(env: Variables): SharedSocket[] {
  return sharedDirectories(env)
    .flatMap(({ path, uid }) => namesIn(path).map((name) => ({ path: join(path, name), uid })))
    .filter(isControlledByOwner)
}

export function findSharedSocket({ uid, node }: ChosenDaemon, env: Variables): SharedSocket | undefined {
  return listSharedSockets(env).find((one) => one.uid === uid && basename(one.path) === sharedSocketName(node))
}

/** Returns whether a path is a socket that only its `uid` can have put there. */
export function isControlledByOwner({ path, uid }: SharedSocket): boolean {
  try {
    const socket = lstatSync(path)
    return soleWriterOf(dirname(path)) === uid && socket.isSocket() && socket.uid === uid
  } catch {
    return false
  }
}

/** `TMPDIR` is no use here, because it can differ between users. */
function rootOf(env: Variables): string {
  return env['ROOST_SHARED_DIR'] || '/tmp'
}

function sharedDirectories(env: Variables): SharedSocket[] {
  return namesIn(rootOf(env)).flatMap((name) => {
    const path = join(rootOf(env), name)
    const uid = name.startsWith(PREFIX) ? soleWriterOf(path) : undefined
    return uid === undefined ? [] : [{ path, uid }]
  })
}

function soleWriterOf(directory: string): number | undefined {
  const stats = lstatSync(directory, { throwIfNoEntry: false })
  return stats?.isDirectory() && (stats.mode & 0o022) === 0 ? stats.uid : undefined
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}
