import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CERTIFICATE_BYTES_MAX, NONCE_BYTES, RoostError, signStatement as signWith } from '../../overlay/index.ts'
import type { Crypto, PeerId, Plain } from '../../overlay/index.ts'
import type { SignedStatement } from '../../overlay/contract/index.ts'
import { configDirectoryPath, makePrivateDirectory, mapDiskError, writeFileAtomic } from '../data/index.ts'
import { createCrypto } from './crypto.ts'
import { loadKey, loadOrCreateKey, readPrivateFile } from './key-file.ts'
import type { Key } from './key.ts'

/**
 * A local user's identity, which is all that the CLI needs to sign requests. It consists of `user.key` in the
 * configuration directory and one `certificates/<fingerprint>.crt` for each grid. A login has a directory of the same
 * form, `logins/<fingerprint>/`, which takes precedence in its grid.
 */
export interface User {
  /** The user's public key, encoded as a peer id. */
  readonly id: PeerId
  /** The member for whom the key signs, if it is that of a login. */
  readonly member?: PeerId | undefined
  readonly directory: string
  readonly key: Key
  readonly crypto: Crypto
}

const KEY_FILE = 'user.key'
/** The file in a login's directory that holds the member's id. */
export const MEMBER_FILE = 'member'
const MEMBER_FILE_BYTES_MAX = 128
const CERTIFICATES = 'certificates'

/**
 * Opens the identity in a configuration directory, creating the key on first use. Throws the errors of
 * `loadOrCreateKey`.
 */
export async function openUser(directory: string = configDirectoryPath()): Promise<User> {
  const key = await loadOrCreateKey(join(directory, KEY_FILE))
  return { id: key.id, directory, key, crypto: createCrypto(key) }
}

/** Returns the user's login in a grid or, without one, the user. Throws `KEY_INVALID` if the login is damaged. */
export function userIn(user: User, fingerprint: string): User {
  const directory = loginDirectory(user.directory, fingerprint)
  if (user.member !== undefined || !existsSync(directory)) return user
  const key = loadKey(join(directory, KEY_FILE))
  const member = readPrivateFile(join(directory, MEMBER_FILE), MEMBER_FILE_BYTES_MAX)?.toString().trim()
  if (key && member) return { id: key.id, member, directory, key, crypto: createCrypto(key) }
  throw new RoostError('KEY_INVALID', `the login in ${directory} is incomplete`, {
    hint: 'remove that directory and log in again',
  })
}

export function memberIdOf({ id, member = id }: User): PeerId {
  return member
}

export function loginDirectory(userDir: string, fingerprint: string): string {
  return join(userDir, 'logins', checkedFingerprint(fingerprint))
}

/** Deletes the key of the user's login in a grid, if there is one. */
export function removeLogin(userDir: string, fingerprint: string): Promise<void> {
  return rm(loginDirectory(userDir, fingerprint), { recursive: true, force: true })
}

/**
 * Signs a request for the grid with this fingerprint. Throws `NOT_MEMBER` if the user has no certificate for it. Expiry
 * is checked by the receiving node.
 */
export async function signStatement(
  user: User,
  fingerprint: string,
  { action, body }: { readonly action: string; readonly body: Plain },
  {
    wallMs = Date.now(),
    nonce = randomBytes(NONCE_BYTES),
  }: { readonly wallMs?: number; readonly nonce?: Uint8Array } = {},
): Promise<SignedStatement> {
  const certificate = loadMemberCertificate(user, fingerprint)
  if (certificate === undefined)
    throw new RoostError(
      'NOT_MEMBER',
      `${user.directory} has no certificate for the grid ${fingerprint.slice(0, 16)}`,
      {
        data: { fingerprint, user: user.id },
      },
    )
  const statement = { action, body, atMs: wallMs, nonce: Uint8Array.from(nonce) }
  const signed = signWith(statement, { fingerprint, signer: memberIdOf(user), certificate }, user.crypto)
  return user.member === undefined ? signed : { ...signed, login: user.id }
}

/** Returns the user's DER certificate for a grid, or undefined if there is none. */
export function loadMemberCertificate(user: User, fingerprint: string): Uint8Array | undefined {
  const path = certificatePath(user, fingerprint)
  try {
    const bytes = readFileSync(path)
    return bytes.length > CERTIFICATE_BYTES_MAX ? undefined : Uint8Array.from(bytes)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw mapDiskError(error, path)
  }
}

export async function storeMemberCertificate(user: User, fingerprint: string, certificate: Uint8Array): Promise<void> {
  await makePrivateDirectory(join(user.directory, CERTIFICATES))
  await writeFileAtomic(certificatePath(user, fingerprint), certificate, { mode: 0o600 })
}

/** Deletes the user's certificate for a grid, if it exists. */
export async function removeMemberCertificate(user: User, fingerprint: string): Promise<void> {
  const path = certificatePath(user, fingerprint)
  await rm(path, { force: true }).catch((error: unknown) => {
    throw mapDiskError(error, path)
  })
}

/** Returns the fingerprints of the grids for which the user has a certificate. */
export async function membershipsOf(user: Pick<User, 'directory'>): Promise<string[]> {
  const names = await readdir(join(user.directory, CERTIFICATES)).catch(() => [])
  return names.filter((name) => /^[0-9a-f]{64}\.crt$/.test(name)).map((name) => name.slice(0, 64))
}

function certificatePath(user: User, fingerprint: string): string {
  return join(user.directory, CERTIFICATES, `${checkedFingerprint(fingerprint)}.crt`)
}

function checkedFingerprint(fingerprint: string): string {
  if (!/^[0-9a-f]{64}$/.test(fingerprint)) throw new RoostError('USAGE', `invalid grid fingerprint: ${fingerprint}`)
  return fingerprint
}
