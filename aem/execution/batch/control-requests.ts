import { readFileSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'

/** How long the other side may take: it looks every second, and a network's file system may show it later. */
const HEEDED_MS_MAX = 15_000
const LOOK_MS = 100
/** Wishes that wait for the one before. */
const WAITING_COUNT_MAX = 16

export type Wish = `signal ${string}` | 'suspend' | 'resume'

/**
 * What the daemon wants of a unit on another host, through the directory that both see (script.ts): one wish at a time, numbered, so that none
 * is done twice, over restarts of the daemon too.
 */
export class Wishes {
  readonly #path: string
  readonly #mutex = new Mutex()
  #waitingCount = 0

  constructor({ path }: UnitDirectory) {
    this.#path = path
  }

  /** Resolves when it is done, or the unit has ended. `UNIT_FAILED` where nobody says so in time: it may be done later. */
  async send(wish: Wish, hasEnded: () => boolean): Promise<void> {
    if (this.#waitingCount === WAITING_COUNT_MAX)
      throw new RoostError('BUSY', 'the host of the unit is told much already')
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
        throw new RoostError('UNIT_FAILED', `the host of the unit does not answer (${wish})`, { certain: false })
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
