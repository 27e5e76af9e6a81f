import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { excessOutputBytes } from './output-limit.ts'
import { spawnClean } from './system/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { Unit } from './unit.ts'
import { UnlinkedFiles } from './unlinked-files.ts'

/**
 * Enforces disk limits by running du(1) on each sandbox and its `tmp`, and adding the unit's unlinked files and long
 * output, one unit at a time. Kernel quotas would need root and a prepared file system. Polling detects overruns late, so
 * a unit is checked again as soon as it could have filled its quota.
 */
export class DiskQuotas {
  readonly #nodeBytesMax: number
  readonly #outputBytesMax: number
  readonly #turnMs: number
  readonly #dueMs = new WeakMap<Unit, number>()
  #isSampling = false

  /** `diskBytesMax` caps every unit, whatever its job requests. Each stream counts only beyond `outputBytesMax`. */
  constructor(
    {
      diskBytesMax = Infinity,
      outputBytesMax,
    }: { readonly diskBytesMax?: number | undefined; readonly outputBytesMax: number },
    turnMs = TURN_MS,
  ) {
    this.#turnMs = turnMs
    this.#nodeBytesMax = diskBytesMax
    this.#outputBytesMax = outputBytesMax
  }

  /** Measures the units that are due and reports those over quota. Does nothing if a pass is already running. */
  async sample(running: readonly Unit[], onOverQuota: (unit: Unit, quotaBytes: number) => void): Promise<void> {
    if (this.#isSampling) return
    this.#isSampling = true
    let unlinked: UnlinkedFiles | undefined
    try {
      for (const unit of running) {
        const quotaBytes = Math.min(unit.order.limits.diskBytes ?? Infinity, this.#nodeBytesMax)
        if (quotaBytes === Infinity || unit.order.attached || !this.#isDue(unit)) continue
        // A runner may have moved on to another element by the end of the measurement.
        const { unitId } = unit.order
        unlinked ??= new UnlinkedFiles(running.flatMap(({ directory }) => directory ?? []))
        const looking = this.#isOverQuota(unit, quotaBytes, unlinked).then(
          (isOverQuota) => isOverQuota && unit.order.unitId === unitId && onOverQuota(unit, quotaBytes),
        )
        await Promise.race([looking, pause(this.#turnMs, undefined, { ref: false })])
      }
    } finally {
      this.#isSampling = false
    }
  }

  #isDue(unit: Unit): boolean {
    return unit.state === 'running' && performance.now() >= (this.#dueMs.get(unit) ?? 0)
  }

  async #isOverQuota(unit: Unit, quotaBytes: number, unlinked: UnlinkedFiles): Promise<boolean> {
    const beganMs = performance.now()
    this.#dueMs.set(unit, Infinity)
    const counting = bytesOfUnit(unit.directory!, unlinked).finally(() => this.#dueMs.delete(unit))
    const leftBytes = quotaBytes - (await counting) - (await excessOutputBytes(unit, this.#outputBytesMax))
    const tookMs = performance.now() - beganMs
    const fullInMs = Math.min(leftBytes / WRITTEN_BYTES_PER_MS, SAMPLE_GAP_MS_MAX)
    this.#dueMs.set(unit, beganMs + Math.max(fullInMs, tookMs / SAMPLE_SHARE_MAX))
    return leftBytes < 0
  }
}

/** The assumed maximum write rate, that of the page cache. */
const WRITTEN_BYTES_PER_MS = 2_000_000
const SAMPLE_GAP_MS_MAX = 60_000
/** The share of time spent measuring one sandbox. A million files take seconds. */
const SAMPLE_SHARE_MAX = 0.05
/**
 * How long one sandbox's measurement may delay those of other units. The slow measurement continues, so that a huge
 * sandbox cannot escape its quota.
 */
const TURN_MS = 60_000

async function bytesOfUnit(directory: UnitDirectory, unlinked: UnlinkedFiles): Promise<number> {
  const { work, sandboxParents, tmp } = directory
  // In this order, a file that is unlinked meanwhile is not counted twice.
  const unlinkedBytes = await unlinked.bytesOf(directory)
  return unlinkedBytes + (await bytesIn([sandboxParents.at(-1) ?? work, tmp]))
}

/** Sums allocated blocks, counting each once. Ignores holes, link targets, and unreadable or vanished files. */
export async function bytesIn(directories: readonly string[]): Promise<number> {
  return 1_024 * sumOf(await runDu(['-skx', ...directories]))
}

/** Counts the files and directories in some directories. */
export async function inodesIn(directories: readonly string[]): Promise<number> {
  return sumOf(await runDu(['-sx', '--inodes', ...directories]))
}

function sumOf(duOutput: string): number {
  return [...duOutput.matchAll(/^\d+/gm)].reduce((sum, [amount]) => sum + Number(amount), 0)
}

/** Returns the sizes of a directory and of those up to `depth` levels below it, by path. Counts like `bytesIn`. */
export async function sizesBelow(directory: string, depth: number): Promise<ReadonlyMap<string, number>> {
  const lines = (await runDu(['-kH', '-d', String(depth), directory])).matchAll(/^(\d+)\t(.*)$/gm)
  return new Map([...lines].map(([, kibibytes, path = '']) => [path, 1_024 * Number(kibibytes)]))
}

async function runDu(words: readonly string[]): Promise<string> {
  const du = spawnClean('du', words, { stdio: ['ignore', 'pipe', 'ignore'] })
  const [output] = await Promise.all([text(du.stdout), once(du, 'close')])
  return output
}
