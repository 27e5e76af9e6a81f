import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { spawnApart } from './system/index.ts'
import type { Unit } from './unit.ts'

/**
 * Looks what the sandboxes of units take on the disk, with their `tmp`. Quotas of the kernel need root and a file system that was made for them; du(1)
 * needs nothing, and is late. So a unit is looked at again when it could have filled what it has left, one unit at a time.
 */
export class DiskQuotas {
  readonly #nodeBytesMax: number
  readonly #turnMs: number
  readonly #dueMs = new WeakMap<Unit, number>()
  #isLooking = false

  /** `nodeBytesMax`: what the node gives to any unit, whatever its job says. */
  constructor(nodeBytesMax = Infinity, turnMs = TURN_MS) {
    this.#turnMs = turnMs
    this.#nodeBytesMax = nodeBytesMax
  }

  /** Looks at those whose time has come, and tells of each that is beyond its quota. Nothing where a look is under way. */
  async look(running: readonly Unit[], onBeyond: (unit: Unit, quotaBytes: number) => void): Promise<void> {
    if (this.#isLooking) return
    this.#isLooking = true
    try {
      for (const unit of running) {
        const quotaBytes = Math.min(unit.order.limits.diskBytes ?? Infinity, this.#nodeBytesMax)
        if (quotaBytes === Infinity || unit.order.attached || !this.#isDue(unit)) continue
        const looking = this.#isBeyond(unit, quotaBytes).then((isBeyond) => isBeyond && onBeyond(unit, quotaBytes))
        await Promise.race([looking, pause(this.#turnMs, undefined, { ref: false })])
      }
    } finally {
      this.#isLooking = false
    }
  }

  #isDue(unit: Unit): boolean {
    return unit.state === 'running' && performance.now() >= (this.#dueMs.get(unit) ?? 0)
  }

  async #isBeyond(unit: Unit, quotaBytes: number): Promise<boolean> {
    const beganMs = performance.now()
    this.#dueMs.set(unit, Infinity)
    const counting = bytesIn([unit.directory!.work, unit.directory!.tmp]).finally(() => this.#dueMs.delete(unit))
    const leftBytes = quotaBytes - (await counting)
    const tookMs = performance.now() - beganMs
    const fullInMs = Math.min(leftBytes / WRITTEN_BYTES_PER_MS, LOOK_GAP_MS_MAX)
    this.#dueMs.set(unit, beganMs + Math.max(fullInMs, tookMs / LOOK_SHARE_MAX))
    return leftBytes < 0
  }
}

/** As fast as a program writes into the kernel's cache. */
const WRITTEN_BYTES_PER_MS = 2_000_000
const LOOK_GAP_MS_MAX = 60_000
/** The share of the time in which one sandbox is gone through: that takes seconds where it has a million files. */
const LOOK_SHARE_MAX = 0.05
/** After that the others have their turn, while the sandbox is counted on: who makes it large enough does not get rid of its quota. */
const TURN_MS = 60_000

/** Blocks, each once: holes take none, links are not followed, and what cannot be read, or goes meanwhile, is left out. */
async function bytesIn(directories: readonly string[]): Promise<number> {
  const du = spawnApart('du', ['-skx', ...directories], { stdio: ['ignore', 'pipe', 'ignore'] })
  const [said] = await Promise.all([text(du.stdout), once(du, 'close')])
  return 1_024 * [...said.matchAll(/^\d+/gm)].reduce((sum, [kibibytes]) => sum + Number(kibibytes), 0)
}
