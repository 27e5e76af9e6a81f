import { readFileSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'

/** How long to wait for an acknowledgement. The host polls every second, and a network file system adds delay. */
const HEEDED_MS_MAX = 15_000
const LOOK_MS = 100
/** Maximum number of pending requests per unit. */
const WAITING_COUNT_MAX = 16

export type Wish = `signal ${string}` | 'suspend' | 'resume'

/**
 * Sends control requests to a unit on another host through their shared directory (scripts/batch-control.sh). Requests
 * go one at a time and are numbered, so that none runs twice, even across daemon restarts.
 */
export class Wishes {
  readonly #path: string
  readonly #mutex = new Mutex()
  #waitingCount = 0

  constructor({ path }: UnitDirectory) {
    this.#path = path
  }

  /**
   * Resolves when the request is acknowledged or the unit ends. Throws `UNIT_FAILED` on timeout; the request may still
   * run later.
   */
  async send(wish: Wish, hasEnded: () => boolean): Promise<void> {
    if (this.#waitingCount === WAITING_COUNT_MAX)
      throw new RoostError('BUSY', "too many pending requests for the unit's host")
    this.#waitingCount++
    return this.#mutex.run(() => this.#send(wish, hasEnded)).finally(() => void this.#waitingCount--)
  }

  async #send(wish: Wish, hasEnded: () => boolean): Promise<void> {
    if (hasEnded()) return
    const number = this.#read('wish') + 1
    const file = join(this.#path, 'wish')
    await writeFile(`${file}.new`, `${number} ${wish}\n`, { mode: 0o600 })
    await rename(`${file}.new`, file)
    const giveUpMs = performance.now() + HEEDED_MS_MAX
    while (this.#read('heeded') !== number && !hasEnded()) {
      if (performance.now() > giveUpMs)
        throw new RoostError('UNIT_FAILED', `the unit's host did not acknowledge the request (${wish})`, {
          certain: false,
        })
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS))
    }
  }

  #read(name: 'wish' | 'heeded'): number {
    try {
      return Number.parseInt(readFileSync(join(this.#path, name), 'utf8'), 10) || 0
    } catch {
      return 0
    }
  }
}
