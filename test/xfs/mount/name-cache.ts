import { constants } from 'node:fs'
import type { MemoryMount } from './memory-mount.ts'

/** Offsets in the reply to `lookup`. */
const ENTRY = { validS: 16, validNs: 32, mode: 100 } as const

/** Walks paths as the kernel does: it keeps names for as long as the mount allows, and retries once after `ESTALE`. */
export class NameCache {
  readonly #mount: MemoryMount
  readonly #entries = new Map<string, { readonly entry: Buffer; readonly untilMs: number }>()

  constructor(mount: MemoryMount) {
    this.#mount = mount
  }

  /** Returns the node at a path, or 0. */
  async walk(path: string, from = 1): Promise<number> {
    let at = from
    for (const name of path.split('/')) {
      const entry = await this.#lookup(at, name)
      const isLink = (entry.readUInt32LE(ENTRY.mode) & constants.S_IFMT) === constants.S_IFLNK
      const node = entry.readUInt32LE()
      at = isLink ? await this.walk(String(await this.#mount.call('readlink', node)), at) : node
    }
    return at
  }

  /** Runs a system call that starts with a `walk`. */
  run<Result>(call: () => Promise<Result>): Promise<Result> {
    return call().catch((error) => {
      if (error.code !== 'ESTALE') throw error
      this.#entries.clear()
      return call()
    })
  }

  async #lookup(at: number, name: string): Promise<Buffer> {
    const known = this.#entries.get(`${at}/${name}`)
    if (known && performance.now() < known.untilMs) return known.entry
    const entry = await this.#mount.call('lookup', at, { name })
    const validMs = entry.readUInt32LE(ENTRY.validS) * 1_000 + entry.readUInt32LE(ENTRY.validNs) / 1e6
    this.#entries.set(`${at}/${name}`, { entry, untilMs: performance.now() + validMs })
    return entry
  }
}
