import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { requireKnownLayout } from '../../migrations/data/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { gridIn } from '../config/index.ts'
import { isAlive, makePrivateDirectory, mapDiskError, readMarker, syncDirectory } from '../data/index.ts'
import { restoreLaunch } from '../service/index.ts'
import { readArchive, type Manifest } from './archive.ts'
import type { BackupOptions } from './create.ts'
import { requireStopped, SetAside, stateIn, whileReplacing, writeRestoredMarker } from './replace.ts'
import { declaredPaths } from './walk.ts'

export interface Restored extends Manifest {
  readonly isNodeRestored: boolean
  /** The directories with what the restore has replaced. */
  readonly setAside: readonly string[]
}

/** Restores a backup. Nothing changes until all of it has been verified and extracted. */
export async function restoreBackup(file: string, options: BackupOptions): Promise<Restored> {
  const { dataDir, userDir, isUserOnly, isForced } = options
  const manifest = await readArchive(file, { signal: options.signal })
  const isNodeRestored = manifest.node !== undefined && !isUserOnly
  if (!isNodeRestored && !manifest.user) throw new RoostError('BACKUP_INVALID', `${file} holds no user key`)
  const staged: string[] = []
  const stageIn = async (directory: string): Promise<string> => {
    await makePrivateDirectory(directory)
    await removeAbandonedStages(directory)
    const path = await mkdtemp(join(directory, `.restore-${process.pid}_`))
    staged.push(path)
    return path
  }
  try {
    if (isNodeRestored) await requireVacant(options)
    const user = await stageIn(userDir)
    const data = isNodeRestored ? await stageIn(dataDir) : undefined
    await readArchive(file, options, { user, ...(data && { data }) })
    if (data) requireKnownLayout(data)
    if (data) await writeRestoredMarker(data)
    const isOtherUser = manifest.user !== undefined && differ(join(user, 'user.key'), join(userDir, 'user.key'))
    // Any command creates a key if there is none. One that has never been in a grid is worth nothing.
    if (isOtherUser && !isForced && ['certificates', 'logins'].some((name) => existsSync(join(userDir, name))))
      throw new RoostError('CONFLICT', `${userDir} already has another user key`, {
        hint: 'add --force to set it aside and use the key from the backup',
      })
    const [dataAside, userAside] = [new SetAside(dataDir), new SetAside(userDir)]
    const restoreUser = (): Promise<void> => mergeUserFiles(user, isOtherUser, userAside, options)
    if (data === undefined) await restoreUser()
    else
      await whileReplacing(dataDir, 'roost restore', async () => {
        for (const name of stateIn(dataDir, userDir)) await dataAside.move(name)
        for (const name of readdirSync(data)) await rename(join(data, name), join(dataDir, name))
        await restoreUser()
        await restoreLaunch(dataDir, flagsIn(manifest))
      })
    for (const store of declaredPaths(options.plugins, (layout) => layout.store?.path))
      for (const path of dataAside.paths.map((aside) => join(aside, store)))
        if (!manifest.node?.hasFiles && existsSync(path))
          options.warn(
            `the backup has no file data; to keep this node's, move ${path} to ${join(dataDir, store)} before you start it`,
          )
    return { ...manifest, isNodeRestored, setAside: [...dataAside.paths, ...userAside.paths] }
  } catch (error) {
    const { syscall, path = dataDir } = error as NodeJS.ErrnoException
    throw syscall ? mapDiskError(error, path) : error
  } finally {
    for (const path of staged) await rm(path, { recursive: true, force: true })
  }
}

/** Returns the flags for the restored node. An older backup has only the node's name. */
function flagsIn({ flags, node }: Manifest): Record<string, string> {
  const saved = Object.fromEntries((flags ?? []).map(({ name, text }) => [name, text]))
  return node && node.name !== hostname() ? { name: node.name, ...saved } : saved
}

/** Deletes what a killed restore had extracted, which could leave no space for the next attempt. */
async function removeAbandonedStages(directory: string): Promise<void> {
  for (const name of readdirSync(directory)) {
    const pid = /^\.restore-(\d+)_\w{6}$/.exec(name)?.[1]
    if (pid !== undefined && !isAlive(Number(pid))) await rm(join(directory, name), { recursive: true, force: true })
  }
}

async function requireVacant({ dataDir, userDir, isForced }: BackupOptions): Promise<void> {
  await requireStopped(dataDir)
  const state = stateIn(dataDir, userDir).filter((name) => name !== 'pending-join')
  if (state.length === 0 || readMarker(dataDir, 'incomplete.json')) return
  if (!['node.key', 'vo', 'groups', 'plugins', 'instance.json'].some((name) => state.includes(name)))
    throw new RoostError('CONFLICT', `${dataDir} is neither empty nor a data directory`, {
      hint: 'name an empty directory with --data',
    })
  const grid = gridIn(dataDir)
  if (!isForced)
    throw new RoostError('CONFLICT', `${dataDir} already holds a node${grid ? ` of the grid ${grid.name}` : ''}`, {
      hint: 'add --force to set it aside, or --user-only to restore only your keys',
    })
}

/** Adds the missing files. Existing ones are probably newer, and stay unless they belong to another user key. */
async function mergeUserFiles(
  from: string,
  isOtherUser: boolean,
  aside: SetAside,
  { userDir, warn }: BackupOptions,
): Promise<void> {
  if (isOtherUser)
    for (const name of ['certificates', 'logins', 'admin-keys', 'user.key'])
      if (existsSync(join(userDir, name))) await aside.move(name)
  for (const source of filesIn(from)) {
    const target = join(userDir, relative(from, source))
    if (!lstatSync(target, { throwIfNoEntry: false })) {
      await makePrivateDirectory(dirname(target))
      await rename(source, target)
      await syncDirectory(dirname(target))
    } else if (lstatSync(source).isFile() && differ(source, target) && !target.endsWith('.crt'))
      warn(`kept ${target}, which differs from the backup; to restore it, move it away first`)
  }
}

/** Lists files and links. A recursive `readdir` would follow links, and so list files outside the directory. */
function filesIn(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? filesIn(join(directory, entry.name)) : join(directory, entry.name),
  )
}

function differ(restored: string, existing: string): boolean {
  return existsSync(existing) && !readFileSync(restored).equals(readFileSync(existing))
}
