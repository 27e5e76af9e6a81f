import { existsSync, readdirSync } from 'node:fs'
import { chmod, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import {
  hasGrid,
  makePrivateDirectory,
  openDataDirectory,
  readMarker,
  requireComplete,
  syncDirectory,
  writeFileAtomic,
  writeMarker,
} from '../data/index.ts'
import type { BackupOptions } from './create.ts'
import { declaredPaths } from './walk.ts'

/** What belongs to the machine rather than to the node, and stays where it is. */
const STAYS = /^(?:replaced|recovered|incomplete\.json|launch\.json|daemon\.log.*|lost\+found|\.restore-\w+)$/
/** The limits that the machine's owner has set, and installed plugins. They outlast an identity. */
const OWNER_SETTINGS = /^(?:offer\.json|policy\.json|package(?:-lock)?\.json|node_modules)$/

/** Moves files to a new directory under `replaced/`, so that a restore or a reset never deletes anything. */
export class SetAside {
  readonly #root: string
  readonly #path: string

  constructor(root: string) {
    this.#root = root
    this.#path = join(root, 'replaced', new Date().toISOString().replace(/[-:]/g, ''))
  }

  /** The directory, if anything has been moved there. */
  get paths(): string[] {
    return existsSync(this.#path) ? [this.#path] : []
  }

  async move(name: string): Promise<void> {
    await makePrivateDirectory(dirname(join(this.#path, name)))
    await rename(join(this.#root, name), join(this.#path, name))
  }
}

/** Lists the entries of a data directory that make up its node. The user's directory may be inside it. */
export function stateIn(dataDir: string, userDir: string): string[] {
  return existsSync(dataDir)
    ? readdirSync(dataDir).filter((name) => !STAYS.test(name) && !`${userDir}/`.startsWith(`${join(dataDir, name)}/`))
    : []
}

/** Throws `DAEMON_RUNNING` if a daemon holds the directory's lock. Other faults are what a restore is for. */
export async function requireStopped(dataDir: string): Promise<void> {
  try {
    if (existsSync(join(dataDir, 'db', 'LOCK'))) await (await openDataDirectory(dataDir)).close()
  } catch (thrown) {
    if (asRoostError(thrown).code === 'DAEMON_RUNNING')
      throw new RoostError('DAEMON_RUNNING', `a daemon is running in ${dataDir}`, {
        hint: 'stop it with `roost down`; a lost user key needs only `roost node restore FILE --user-only`',
      })
  }
}

/** Changes a stopped node's directory. No daemon starts on it meanwhile, or after an interruption. */
export async function whileReplacing(dataDir: string, command: string, change: () => Promise<void>): Promise<void> {
  await requireStopped(dataDir)
  await chmod(dataDir, 0o700)
  await writeMarker(dataDir, 'incomplete.json', { command })
  await change()
  await syncDirectory(dataDir)
  await rm(join(dataDir, 'incomplete.json'))
  await syncDirectory(dataDir)
}

/** Declares that a directory holds an old state, such as a snapshot, and is to be the node from now on. */
export async function markRestored(dataDir: string): Promise<void> {
  requireComplete(dataDir)
  requireNode(dataDir)
  await requireStopped(dataDir)
  await writeRestoredMarker(dataDir)
  await rm(join(dataDir, 'clone.json'), { force: true })
}

/** Marks a state as old. A log that was served after an earlier restore stays listed, because it may have diverged. */
export async function writeRestoredMarker(dataDir: string): Promise<void> {
  const served = readMarker(dataDir, 'restored.json')?.served
  await writeMarker(dataDir, 'restored.json', { atMs: Date.now(), ...(served && { served }) })
}

/** Sets a node's key and state aside without telling the grid, and returns where they are. */
export async function resetIdentity(
  { dataDir, userDir, plugins }: Pick<BackupOptions, 'dataDir' | 'userDir' | 'plugins'>,
  isForced: boolean,
): Promise<string[]> {
  if (!readMarker(dataDir, 'incomplete.json')) {
    if (!hasGrid(dataDir) && existsSync(join(dataDir, 'pending-join'))) return []
    requireNode(dataDir)
    if (!isForced && !readMarker(dataDir, 'clone.json'))
      throw new RoostError('CONFLICT', 'this machine has not been found to be a clone', {
        hint: 'if it is a copy of another machine, add --force; to take it out of the grid, use `roost leave`',
      })
  }
  const aside = new SetAside(dataDir)
  const kept = declaredPaths(plugins, ({ ownerSettings }) => ownerSettings)
  const expand = (name: string): string[] =>
    kept.some((path) => path.startsWith(`${name}/`))
      ? readdirSync(join(dataDir, name)).flatMap((child) => expand(`${name}/${child}`))
      : [name]
  await whileReplacing(dataDir, 'roost node reset-identity', async () => {
    for (const name of stateIn(dataDir, userDir).flatMap(expand))
      if (!OWNER_SETTINGS.test(name) && !kept.includes(name)) await aside.move(name)
    // A plain `roost up` must not found a new grid.
    await writeFileAtomic(join(dataDir, 'pending-join'), '')
  })
  return aside.paths
}

function requireNode(dataDir: string): void {
  if (!hasGrid(dataDir))
    throw new RoostError('USAGE', `${dataDir} holds no node`, {
      hint: "run the command as the daemon's user, or name its directory with --data",
    })
}
