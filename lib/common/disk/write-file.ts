import { randomBytes } from 'node:crypto'
import { closeSync, fchmodSync, fsyncSync, openSync, renameSync, unlinkSync, writeFileSync } from 'node:fs'
import { link, mkdir, open, rename, rm, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { mapDiskError } from './disk-error.ts'

export interface WriteFileOptions {
  /** The file's permission bits, regardless of the umask. Default: 0600. */
  readonly mode?: number
  /**
   * False skips both syncs. Readers and process crashes still see a whole file, but a power failure may leave it old or
   * empty. Use it for caches and for a unit's files. Default: true.
   */
  readonly sync?: boolean
}

/** The permission bits that a umask may clear. */
const GROUP_AND_OTHER_BITS = 0o077

/**
 * Replaces a file atomically and durably: writes a temporary file, syncs it, renames it and syncs the directory. After
 * a crash the file has either its old or its new contents. Throws the errors of `mapDiskError`, and keeps the old file
 * in that case.
 */
export async function writeFileAtomic(
  path: string,
  bytes: Uint8Array | string,
  options: WriteFileOptions = {},
): Promise<void> {
  await throughTemporary(path, bytes, options, (temporary) => rename(temporary, path))
}

/** Replaces a file as `writeFileAtomic` does, but blocks until it is done. A generator yields the file in pieces. */
export function writeFileAtomicSync(
  path: string,
  bytes: Uint8Array | string | Generator<string>,
  { mode = 0o600, sync = true }: WriteFileOptions = {},
): void {
  const temporary = temporaryBeside(path)
  try {
    useAndClose(openSync(temporary, 'wx', mode), (file) => {
      if (mode & GROUP_AND_OTHER_BITS) fchmodSync(file, mode)
      for (const piece of typeof bytes === 'string' || ArrayBuffer.isView(bytes) ? [bytes] : bytes)
        writeFileSync(file, piece)
      if (sync) fsyncSync(file)
    })
    renameSync(temporary, path)
    if (sync) useAndClose(openSync(dirname(path), 'r'), fsyncSync)
  } catch (error) {
    try {
      unlinkSync(temporary)
    } catch {
      // The first error says more.
    }
    throw mapDiskError(error, path)
  }
}

/**
 * Creates a file atomically and durably. Returns false, changing nothing, if the path exists. If two callers race,
 * exactly one succeeds.
 */
export async function createFileAtomic(
  path: string,
  bytes: Uint8Array | string,
  options: WriteFileOptions = {},
): Promise<boolean> {
  let isCreated = false
  await throughTemporary(path, bytes, options, async (temporary) => {
    // Unlike rename, link fails if the target exists.
    isCreated = await link(temporary, path).then(
      () => true,
      (error: NodeJS.ErrnoException) => {
        if (error.code === 'EEXIST') return false
        throw error
      },
    )
    await rm(temporary, { force: true })
  })
  return isCreated
}

/**
 * Creates a directory and its parents with mode 0700, leaving existing ones unchanged. Throws the errors of
 * `mapDiskError`.
 */
export async function makePrivateDirectory(path: string): Promise<void> {
  try {
    await makeWithParents(resolve(path))
  } catch (error) {
    throw mapDiskError(error, path)
  }
}

/**
 * Replaces recursive `mkdir`, which in Node 24 loops forever if an existing parent still yields ENOENT, as `/proc`
 * does.
 */
async function makeWithParents(path: string): Promise<void> {
  if (await tryMakeDirectory(path)) return
  await makeWithParents(dirname(path))
  if (!(await tryMakeDirectory(path))) throw Object.assign(new Error(`cannot create ${path}`), { code: 'ENOENT' })
}

/** Creates one directory unless it exists. Returns false if its parent is missing. */
async function tryMakeDirectory(path: string): Promise<boolean> {
  try {
    await mkdir(path, { mode: 0o700 })
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return false
    // Some systems report EROFS or EACCES for a directory that already exists.
    const isDirectory = await stat(path).then(
      (at) => at.isDirectory(),
      () => false,
    )
    if (isDirectory) return true
    throw code === 'EEXIST' ? Object.assign(new Error(`${path} is not a directory`), { code: 'ENOTDIR' }) : error
  }
}

async function throughTemporary(
  path: string,
  bytes: Uint8Array | string,
  { mode = 0o600, sync = true }: WriteFileOptions,
  settle: (temporary: string) => Promise<void>,
): Promise<void> {
  const temporary = temporaryBeside(path)
  try {
    const file = await open(temporary, 'wx', mode)
    try {
      if (mode & GROUP_AND_OTHER_BITS) await file.chmod(mode)
      await file.writeFile(bytes)
      if (sync) await file.sync()
    } finally {
      await file.close()
    }
    await settle(temporary)
    if (sync) await syncDirectory(dirname(path))
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => undefined)
    throw mapDiskError(error, path)
  }
}

function temporaryBeside(path: string): string {
  return join(dirname(path), `.${randomBytes(8).toString('hex')}.tmp`)
}

function useAndClose(descriptor: number, use: (descriptor: number) => void): void {
  try {
    use(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

/** Makes changes to a directory's entries durable. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r')
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}
