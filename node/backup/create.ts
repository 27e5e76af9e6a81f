import { existsSync, lstatSync, realpathSync, statSync } from 'node:fs'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import type { Plugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { gridIn } from '../config/index.ts'
import { hasGrid, readMarker, requireStartable, syncDirectory, writeMarker } from '../data/index.ts'
import { loadKey } from '../keys/index.ts'
import { rememberedFlags } from '../service/index.ts'
import { BACKUP_FORMAT, readArchive, writeArchive, type Manifest, type Progress } from './archive.ts'
import { Walk } from './walk.ts'

export interface BackupOptions extends Progress {
  readonly dataDir: string
  readonly userDir: string
  /** The built-in plugins, which describe their data. */
  readonly plugins: readonly Plugin[]
  readonly isUserOnly: boolean
  readonly isForced: boolean
  readonly warn: (text: string) => void
}

interface CreateOptions extends BackupOptions {
  readonly hasFiles: boolean
  /** The node's name if its directory records none, as in the first release. Default: the host name. */
  readonly name?: string
}

/**
 * Writes a backup to a file, or under a new name in a directory. The file appears only after it has been read back and
 * verified. The daemon may be running or stopped.
 */
export async function createBackup(
  destination: string,
  options: CreateOptions,
): Promise<Manifest & { file: string; bytes: number }> {
  const { dataDir, warn } = options
  const manifest = describe(options)
  let file = resolve(destination)
  let scratch: string | undefined
  try {
    if (destination.endsWith('/') || statSync(file, { throwIfNoEntry: false })?.isDirectory())
      file = join(file, nameFor(manifest))
    requireUsable(file, options)
    scratch = await mkdtemp(join(dirname(file), '.roost-backup-'))
    const draft = join(scratch, 'backup')
    const walk = new Walk({
      ...options,
      scratch,
      hasNode: manifest.node !== undefined,
      onSkipped: (path, reason) => warn(`skipped ${path}: ${reason}`),
    })
    await writeArchive(draft, manifest, walk.entries(), options)
    await readArchive(draft, { signal: options.signal })
    requireUsable(file, options)
    await rename(draft, file)
    await syncDirectory(dirname(file))
  } catch (cause) {
    const { syscall, code, message } = cause as NodeJS.ErrnoException
    if (!syscall) throw cause
    throw new RoostError(
      code === 'ENOSPC' || code === 'EDQUOT' ? 'DISK_FULL' : 'DIRECTORY_UNWRITABLE',
      `cannot back up to ${file}: ${message}`,
      {
        cause,
        hint: "choose an existing directory with enough space, and run the command as the daemon's user",
      },
    )
  } finally {
    if (scratch) await rm(scratch, { recursive: true, force: true })
  }
  const { size, mode } = statSync(file)
  if (mode & 0o077) warn(`other users may be able to read ${file}, because its file system has no permissions`)
  // A full data disk is a good reason for a backup, and must not fail it.
  if (manifest.node)
    await writeMarker(dataDir, 'last-backup.json', { atMs: manifest.createdAtMs, file }).catch(() => {})
  return { ...manifest, file, bytes: size }
}

function describe({ dataDir, userDir, isUserOnly, hasFiles, warn, name = hostname() }: CreateOptions): Manifest {
  const user = loadKey(join(userDir, 'user.key'))?.id
  const id = !isUserOnly && hasGrid(dataDir) && loadKey(join(dataDir, 'node.key'))?.id
  if (!id && !user)
    throw new RoostError('USAGE', `there is nothing to back up: no grid in ${dataDir}, and no key in ${userDir}`, {
      hint: "run the command as the daemon's user, or name its directory with --data",
    })
  if (id) requireStartable(dataDir)
  else if (!isUserOnly) warn(`${dataDir} holds no node, so only your keys are saved`)
  const last = readMarker(dataDir, 'instance.json')
  if (!user || (id && last && last.user !== user))
    warn(`${userDir} lacks the user key with which this node joined; keep your earlier backups`)
  return {
    format: BACKUP_FORMAT,
    createdAtMs: Date.now(),
    ...(user && { user }),
    ...(id && { node: { id, name: last?.name ?? name, grid: gridIn(dataDir)?.name ?? '', hasFiles } }),
    ...(id && { flags: listFlags(dataDir, warn) }),
  }
}

/** Lists the remembered flags. The recorded variables stay out, because they describe this machine and hold passwords. */
function listFlags(dataDir: string, warn: BackupOptions['warn']): NonNullable<Manifest['flags']> {
  try {
    return Object.entries(rememberedFlags(dataDir, {})).map(([name, text]) => ({ name, text }))
  } catch (thrown) {
    warn(`the node's flags are not saved: ${asRoostError(thrown).message}`)
    return []
  }
}

function nameFor({ node, createdAtMs }: Manifest): string {
  const time = new Date(createdAtMs).toISOString().replace(/[-:]|\.\d+/g, '')
  return `roost-${node?.name.replace(/[^\w.-]/g, '_') ?? 'user'}-${time}.tar.gz`
}

function requireUsable(file: string, { dataDir, userDir, isForced }: BackupOptions): void {
  const parent = `${realpathSync(dirname(file))}/`
  const source = [dataDir, userDir].find((one) => existsSync(one) && parent.startsWith(`${realpathSync(one)}/`))
  if (source)
    throw new RoostError('USAGE', `${file} is inside ${source}, which is being backed up`, {
      hint: 'choose another directory, ideally on another disk',
    })
  const existing = lstatSync(file, { throwIfNoEntry: false })
  if (existing && !(isForced && existing.isFile()))
    throw new RoostError('CONFLICT', `${file} already exists`, {
      hint: `choose another name${existing.isFile() ? ', or replace it with --force' : ''}`,
    })
}
