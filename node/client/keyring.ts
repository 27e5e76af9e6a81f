import { readdir, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Fetch, Keyring } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { fetchStatus } from './sign.ts'

const DIRECTORY = 'keys'
/** Matches a name whose key file stays inside the keyring. */
const FILE_NAME = /^[^/\0]*$/
const KEY_FILE_BYTES_MAX = 1_024

/** Lists the volumes that a user has keys for, in all grids, and returns the directory that holds those keys. */
export async function listVolumeKeys(userDir: string): Promise<{ directory: string; volumes: string[] }> {
  const directory = join(userDir, DIRECTORY)
  const paths = await readdir(directory, { recursive: true }).catch((thrown: NodeJS.ErrnoException) => {
    if (thrown.code === 'ENOENT') return []
    throw thrown
  })
  const volumes = paths.filter((path) => path.endsWith('.key')).map((path) => basename(path, '.key'))
  return { directory, volumes: [...new Set(volumes)].sort() }
}

/** Opens the user's keyring for the daemon's grid. Keys are files in the user's configuration directory. */
export function keyringOf(userDir: string, fetch: Fetch, fingerprint?: string): Keyring {
  const pathOf = async (name: string): Promise<string> => {
    if (!FILE_NAME.test(name))
      throw new RoostError('USAGE', `invalid volume name ${JSON.stringify(name)}`, {
        hint: 'a name cannot contain a slash',
      })
    return join(userDir, DIRECTORY, fingerprint ?? (await fetchStatus(fetch)).grid.fingerprint, `${name}.key`)
  }
  return {
    async get(name) {
      // Most users have no keys, so skip the request for the grid's fingerprint.
      if ((await readdir(join(userDir, DIRECTORY)).catch(() => [])).length === 0) return undefined
      const { readPrivateFile } = await import('../keys/index.ts')
      const text = readPrivateFile(await pathOf(name), KEY_FILE_BYTES_MAX)
      return text && Buffer.from(text.toString('latin1').trim(), 'base64url')
    },
    async add(name, key) {
      const { createFileAtomic, makePrivateDirectory } = await import('../data/index.ts')
      const path = await pathOf(name)
      await makePrivateDirectory(join(path, '..'))
      if (await createFileAtomic(path, `${Buffer.from(key).toString('base64url')}\n`, { mode: 0o600 })) return
      throw new RoostError('CONFLICT', `a key named ${name} already exists: ${path}`)
    },
    remove: async (name) => rm(await pathOf(name), { force: true }),
  }
}
