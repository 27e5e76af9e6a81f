import { closeSync, mkdirSync, openSync, rmSync, statSync, utimesSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { unlessMissing } from './chunk-packs.ts'

/** How many manifests a user keeps after their contents have gone, and for how long. */
const COUNT_MAX = 2_000
const AGE_MS_MAX = 365 * 86_400_000

/**
 * Names the snapshots that a user has uploaded to this node, as empty files. Their manifests outlast their contents, so that
 * runs can still be compared and traced.
 */
export class KeptManifests {
  readonly #directory: string

  constructor(ownerDirectory: string) {
    this.#directory = join(ownerDirectory, 'manifests')
  }

  add(sha256: string, nowMs: number): void {
    const path = join(this.#directory, sha256)
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 })
    closeSync(openSync(path, 'a', 0o600))
    utimesSync(path, new Date(nowMs), new Date(nowMs))
  }

  /** Forgets the snapshots beyond the limits and those that `keep` refuses, which it is offered newest first. */
  async retain(nowMs: number, keep: (sha256: string) => boolean): Promise<void> {
    const names = (await readdir(this.#directory).catch(unlessMissing)) ?? []
    const newestFirst = names
      .map((sha256) => ({ sha256, ageMs: nowMs - statSync(join(this.#directory, sha256)).mtimeMs }))
      .sort((one, other) => one.ageMs - other.ageMs)
    for (const [at, { sha256, ageMs }] of newestFirst.entries())
      if (at >= COUNT_MAX || ageMs > AGE_MS_MAX || !keep(sha256)) rmSync(join(this.#directory, sha256))
  }
}
