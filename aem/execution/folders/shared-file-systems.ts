import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import { RoostError, type Attributes } from '../../../overlay/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { SHARED_ATTRIBUTE, SHARED_NAME_CHARS_MAX } from '../../protocol/index.ts'

const DIRECTORIES_COUNT_MAX = 8

/** The directories that this node shares with others at the same path, from `plugins.aem.shared`. */
export class SharedFileSystems {
  /** The paths by `NAME:PATH`. */
  readonly #paths = new Map<string, string>()

  /** Takes a path, a list of paths, or a mapping from site names to either. Throws `CONFIG_MALFORMED` otherwise. */
  constructor(setting: unknown) {
    const sites = typeof setting === 'object' && !Array.isArray(setting) ? { ...setting } : { default: setting ?? [] }
    for (const [site, paths] of Object.entries(sites))
      for (const path of [paths].flat()) {
        const name = `${site}:${typeof path === 'string' && path.startsWith('/') ? resolve(path) : ''}`
        if (!/^[\w.-]+:\/[^"\\\n]*$/.test(name) || name.length > SHARED_NAME_CHARS_MAX) throw malformed()
        this.#paths.set(name, name.slice(site.length + 1))
      }
    if (this.#paths.size > DIRECTORIES_COUNT_MAX) throw malformed()
  }

  /** Returns the attribute that offers the file systems to all users, or only to `onlyUser`. */
  attributes(onlyUser: string | undefined): Attributes {
    const offers = [...this.#paths.keys()].map((name) => (onlyUser === undefined ? name : `${onlyUser}@${name}`))
    return offers.length === 0 ? {} : { [SHARED_ATTRIBUTE]: offers }
  }

  /** Returns the file system that a directory is on, and the directory's path through the configured mount point. */
  async find(directory: string): Promise<{ readonly name: string; readonly directory: string } | undefined> {
    for (const [name, path] of this.#paths) {
      const below = await pathBelow(path, directory)
      if (below !== undefined) return { name, directory: resolve(path, `./${below}`) }
    }
    return undefined
  }

  /** Throws `UNIT_FAILED` unless a directory exists on the named file system. */
  async require(name: string, directory: string): Promise<void> {
    const path = this.#paths.get(name)
    if (path !== undefined && (await pathBelow(path, directory)) !== undefined) return
    throw new RoostError(
      'UNIT_FAILED',
      `this node cannot find the submit directory in ${name}; check the mount, or use --copy`,
    )
  }
}

async function pathBelow(root: string, directory: string): Promise<string | undefined> {
  const [realRoot, real] = await Promise.all([root, directory].map((path) => realpath(path).catch(() => undefined)))
  return realRoot && real && isWithin(real, realRoot) ? real.slice(realRoot.length) : undefined
}

function malformed(): RoostError {
  return new RoostError(
    'CONFIG_MALFORMED',
    `plugins.aem.shared must list up to ${DIRECTORIES_COUNT_MAX} absolute paths, such as [/home] or { lab: [/home, /scratch] }`,
  )
}
