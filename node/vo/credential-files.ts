import { access, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CERTIFICATE_BYTES_MAX, RoostError, shape } from '../../overlay/index.ts'
import type { PeerId } from '../../overlay/index.ts'
import { makePrivateDirectory, mapDiskError, writeFileAtomic } from '../data/index.ts'
import type { DataDirectory } from '../data/index.ts'
import { loadKey, loadOrCreateKey, pemOf } from '../keys/index.ts'
import type { Key } from '../keys/index.ts'

/** A node's stored grid credentials. */
export interface Credentials {
  readonly authority: Uint8Array
  readonly node: Uint8Array
  /** The node that invited this one. `authorityAddresses` are its addresses at the time this node joined. */
  readonly authorityPeer: PeerId
  readonly authorityAddresses: readonly string[]
}

const DIRECTORY = 'vo'
const AUTHORITY_KEY = 'authority.key'
const AUTHORITY_CERTIFICATE = 'authority.crt'
const NODE_CERTIFICATE = 'node.crt'
const RECOVERY_KEY = 'recovery.key'
const GRID = 'grid.json'
const GRID_BYTES_MAX = 16_384

/**
 * The files under `vo/` in the data directory: `authority.crt` and `node.crt` (DER), `grid.json`, `roster` and, on the
 * first machine, `authority.key` and (until it is backed up) `recovery.key`. `node.crt` is written last and removed
 * first, so its presence marks a completed join.
 */
export class CredentialFiles {
  readonly #root: string
  readonly #directory: string

  constructor(data: DataDirectory) {
    this.#root = data.path
    this.#directory = data.file(DIRECTORY)
  }

  /**
   * Returns the credentials, or undefined if this node has not joined. Throws `CREDENTIAL_INVALID` if files are missing
   * or corrupt.
   */
  async load(): Promise<Credentials | undefined> {
    const node = await this.#read(NODE_CERTIFICATE, CERTIFICATE_BYTES_MAX)
    if (node === undefined) return undefined
    const authority = await this.#read(AUTHORITY_CERTIFICATE, CERTIFICATE_BYTES_MAX)
    const grid = await this.#read(GRID, GRID_BYTES_MAX)
    if (authority === undefined || grid === undefined)
      throw damaged(`the credentials in ${this.#directory} are incomplete`, this.#directory)
    return { authority, node, ...parseGrid(grid, this.#directory) }
  }

  async store(credentials: Credentials): Promise<void> {
    const { authority, authorityPeer, authorityAddresses } = credentials
    await makePrivateDirectory(this.#directory)
    await this.#write(AUTHORITY_CERTIFICATE, authority)
    await this.#write(GRID, `${JSON.stringify({ authorityPeer, authorityAddresses }, undefined, 2)}\n`)
    await this.storeNode(credentials.node)
  }

  async storeNode(certificate: Uint8Array): Promise<void> {
    await this.#write(NODE_CERTIFICATE, certificate)
  }

  /** Returns the authority's key if this node has it. */
  async authorityKey(): Promise<Key | undefined> {
    return loadKey(join(this.#directory, AUTHORITY_KEY))
  }

  storeAuthorityKey(key: Key): Promise<void> {
    return this.#write(AUTHORITY_KEY, pemOf(key))
  }

  get rosterPath(): string {
    return join(this.#directory, 'roster')
  }

  recoveryKey(): Key | undefined {
    return loadKey(join(this.#directory, RECOVERY_KEY))
  }

  createRecoveryKey(): Promise<Key> {
    return loadOrCreateKey(join(this.#directory, RECOVERY_KEY))
  }

  removeRecoveryKey(): Promise<void> {
    return this.#changing(() => rm(join(this.#directory, RECOVERY_KEY), { force: true }))
  }

  /** Throws `CONFLICT` if the key was restored from an existing grid, which would get a separate twin. */
  async createAuthorityKey(): Promise<Key> {
    // An interrupted creation leaves the recovery key too, and no roster.
    if ((await this.authorityKey()) && (!this.recoveryKey() || (await exists(this.rosterPath))))
      throw new RoostError('CONFLICT', `${join(this.#directory, AUTHORITY_KEY)} belongs to an existing grid`, {
        hint: 'move vo/ away and join with a ticket from any member; if the grid still runs release 0.1, first upgrade one of its machines and run `roost vo recover authority.key` there',
      })
    await this.createRecoveryKey()
    return await loadOrCreateKey(join(this.#directory, AUTHORITY_KEY))
  }

  /** Deletes this node's credentials. */
  async remove(): Promise<void> {
    await this.#changing(async () => {
      await rm(join(this.#directory, NODE_CERTIFICATE), { force: true })
      await rm(this.#directory, { recursive: true, force: true })
    })
  }

  /**
   * Moves the credentials, if any, to `left/`. This preserves the authority's key and the recovery key.
   */
  async archive(name: string): Promise<void> {
    await makePrivateDirectory(join(this.#root, 'left'))
    await this.#changing(async () => {
      if (await exists(this.#directory)) await rename(this.#directory, join(this.#root, 'left', name))
    })
  }

  async #write(name: string, bytes: Uint8Array | string): Promise<void> {
    await writeFileAtomic(join(this.#directory, name), bytes, { mode: 0o600 })
  }

  async #read(name: string, bytesMax: number): Promise<Uint8Array | undefined> {
    const path = join(this.#directory, name)
    const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return undefined
      throw mapDiskError(error, path)
    })
    if (bytes !== undefined && bytes.length > bytesMax)
      throw damaged(`${path} exceeds the limit of ${bytesMax} bytes`, this.#directory)
    return bytes && Uint8Array.from(bytes)
  }

  async #changing(change: () => Promise<void>): Promise<void> {
    try {
      await change()
    } catch (error) {
      throw mapDiskError(error, this.#directory)
    }
  }
}

async function exists(path: string): Promise<boolean> {
  return await access(path).then(
    () => true,
    () => false,
  )
}

const gridShape = shape.record({
  authorityPeer: shape.peerId,
  authorityAddresses: shape.list(shape.text(300), 32),
})

function parseGrid(bytes: Uint8Array, directory: string): ReturnType<typeof gridShape> {
  try {
    return gridShape(JSON.parse(Buffer.from(bytes).toString('utf8')), GRID)
  } catch (cause) {
    throw damaged(`${join(directory, GRID)} is damaged`, directory, cause)
  }
}

function damaged(message: string, directory: string, cause?: unknown): RoostError {
  return new RoostError('CREDENTIAL_INVALID', message, {
    hint: `restore ${directory} from a backup, or rename it and join again with \`roost join TICKET\``,
    ...(cause !== undefined && { cause }),
  })
}
