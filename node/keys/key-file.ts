import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { createFileAtomic, makePrivateDirectory, mapDiskError } from '../data/index.ts'
import { generateKey, keyFromPem, pemOf } from './key.ts'
import type { Key } from './key.ts'

/** The size limit for a key file. A real one has about 120 bytes. */
const KEY_FILE_BYTES_MAX = 4_096

/**
 * Loads a key, creating the file with mode 0600 if it is missing. An existing file is never overwritten, and processes
 * that race get the same key. Throws `KEY_INVALID` if the file is corrupt or accessible to other users, and the errors
 * of `mapDiskError`.
 */
export async function loadOrCreateKey(path: string): Promise<Key> {
  const existing = loadKey(path)
  if (existing !== undefined) return existing
  await makePrivateDirectory(dirname(path))
  const key = generateKey()
  if (await createFileAtomic(path, pemOf(key), { mode: 0o600 })) return key
  const other = loadKey(path)
  if (other === undefined)
    throw new RoostError('KEY_INVALID', `key file ${path} was removed while it was being created`)
  return other
}

/** Loads a key, or returns undefined if the file is missing. Throws the same errors as `loadOrCreateKey`. */
export function loadKey(path: string): Key | undefined {
  const text = readPrivateFile(path, KEY_FILE_BYTES_MAX)
  if (text === undefined) return undefined
  const key = keyFromPem(text.toString('latin1'))
  if (key === undefined)
    throw new RoostError('KEY_INVALID', `key file ${path} is damaged: expected an ed25519 key in PKCS #8 format`, {
      data: { path },
      hint: 'restore it from a backup, or move it away to start with a new identity',
    })
  return key
}

/**
 * Reads a file that only its owner may access, or returns undefined if it is missing. The read is synchronous, because
 * starting the thread pool would slow down the CLI.
 */
export function readPrivateFile(path: string, bytesMax: number): Buffer | undefined {
  let file
  try {
    file = openSync(path, 'r')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw unreadable(path, error)
  }
  try {
    // Check the open file rather than the path, so that it cannot be swapped before the read.
    const { mode, size } = fstatSync(file)
    if ((mode & 0o077) !== 0)
      throw new RoostError('KEY_INVALID', `key file ${path} is accessible to other users (mode ${octal(mode)})`, {
        data: { path },
        hint: `run \`chmod 600 ${path}\`; if another user may have read the key, move it away and join again`,
      })
    if (size > bytesMax)
      throw new RoostError('KEY_INVALID', `${path} is too large to be a key file (${size} bytes)`, { data: { path } })
    return readFileSync(file)
  } catch (error) {
    throw error instanceof RoostError ? error : unreadable(path, error)
  } finally {
    closeSync(file)
  }
}

function unreadable(path: string, error: unknown): RoostError {
  const errno = (error as NodeJS.ErrnoException).code
  if (errno === 'EACCES' || errno === 'EPERM' || errno === 'EISDIR')
    return new RoostError('KEY_INVALID', `cannot read key file ${path} (${errno})`, {
      cause: error,
      data: { path },
      hint: 'check that it is a regular file and that you own it',
    })
  return mapDiskError(error, path)
}

function octal(mode: number): string {
  return (mode & 0o777).toString(8).padStart(4, '0')
}
