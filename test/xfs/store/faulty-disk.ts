import { dirname } from 'node:path'
import type { Rng } from '../../../overlay/index.ts'
import type { Disk } from '../../../xfs/store/disk.ts'

/** A failure at one step. With `isDone` the step still takes effect, and with `isLast` the daemon crashes there. */
export interface Fault {
  readonly atStep: number
  readonly isDone: boolean
  readonly isLast: boolean
}

interface File {
  bytes: Uint8Array
  isSynced: boolean
  /** The length that was synced before an append. */
  safeBytes?: number
}

type Names = Map<string, File | 'directory'>

/**
 * An in-memory disk with only the POSIX guarantees: contents survive a crash once the file is synced, and a name once
 * its directory is. Anything else may survive, vanish or be torn.
 */
export class FaultyDisk implements Disk {
  readonly #root: string
  readonly #rng: Rng
  #names: Names = new Map()
  #synced: Names = new Map()
  #fault: Fault | undefined
  #isDown = false
  #stepsCount = 0

  /** The root directory survives every fault. */
  constructor(root: string, rng: Rng) {
    this.#root = root
    this.#rng = rng
  }

  /** Schedules a fault. The next step is number 1. */
  plan(fault: Fault): void {
    this.#stepsCount = 0
    this.#fault = fault
  }

  /** Clears the scheduled fault, and returns whether it occurred. */
  endPlan(): boolean {
    const { atStep } = this.#fault!
    this.#fault = undefined
    this.#isDown = false
    return this.#stepsCount >= atStep
  }

  /** Discards a random part of everything that was not synced. */
  losePower(): void {
    const names: Names = new Map()
    for (const path of new Set([...this.#names.keys(), ...this.#synced.keys()])) {
      const now = this.#rng.below(2) === 0 ? this.#names.get(path) : this.#synced.get(path)
      if (now === 'directory') names.set(path, now)
      else if (now !== undefined) names.set(path, now.isSynced ? now : { bytes: this.#tear(now), isSynced: true })
    }
    // An entry is lost if its directory is.
    for (const path of [...names.keys()].sort())
      if (dirname(path) !== this.#root && !names.has(dirname(path))) names.delete(path)
    this.#names = names
    this.#synced = new Map(names)
  }

  /** Silently flips one bit of these bytes in every file that contains them. */
  damage(bytes: Uint8Array): void {
    for (const [path, file] of this.#names) {
      const at = file === 'directory' ? -1 : Buffer.from(file.bytes).indexOf(bytes)
      if (at === -1) continue
      const damaged = Uint8Array.from(this.#file(path).bytes)
      damaged[at + this.#rng.below(bytes.length)]! ^= 1
      this.#file(path).bytes = damaged
    }
  }

  /** The size of all files, rounded up to whole blocks. */
  get usedBytes(): number {
    const files = [...this.#names.values()].filter((file) => file !== 'directory')
    return files.reduce((sum, { bytes }) => sum + Math.ceil(bytes.length / 4_096) * 4_096, 0)
  }

  async write(path: string, parts: readonly Uint8Array[]): Promise<void> {
    const file: File = { bytes: new Uint8Array(), isSynced: false }
    await this.#step(() => this.#names.set(path, file))
    await this.#step(() => (file.bytes = Buffer.concat(parts)))
    await this.#step(() => (file.isSynced = true))
  }

  async append(path: string, bytes: Uint8Array): Promise<void> {
    const file: File = this.#names.has(path) ? this.#file(path) : { bytes: new Uint8Array(), isSynced: true }
    await this.#step(() => {
      if (file.isSynced) file.safeBytes = file.bytes.length
      this.#names.set(path, Object.assign(file, { bytes: Buffer.concat([file.bytes, bytes]), isSynced: false }))
    })
    await this.#step(() => (file.isSynced = true))
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#step(() => {
      this.#names.set(to, this.#file(from))
      this.#names.delete(from)
    })
  }

  async sync(path: string): Promise<void> {
    await this.#step(() => {
      const isIn = (name: string): boolean => dirname(name) === path
      for (const name of [...this.#synced.keys()].filter(isIn)) if (!this.#names.has(name)) this.#synced.delete(name)
      for (const [name, entry] of this.#names) if (isIn(name)) this.#synced.set(name, entry)
    })
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#step(() => {
      for (let at = path; at !== this.#root; at = dirname(at)) this.#names.set(at, 'directory')
    })
  }

  async remove(path: string): Promise<void> {
    await this.#step(() => this.#names.delete(path))
  }

  async read(path: string, from: number, into: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#step(() => {
      if (!this.#names.has(path)) return undefined
      const part = this.#file(path).bytes.subarray(from, from + into.length)
      into.set(part)
      return into.subarray(0, part.length)
    })
  }

  async list(path: string): Promise<readonly string[]> {
    return this.#step(() =>
      [...this.#names.keys()].filter((name) => dirname(name) === path).map((name) => name.slice(path.length + 1)),
    )
  }

  async sizeOf(path: string): Promise<number> {
    return this.#step(() => this.#file(path).bytes.length)
  }

  async statfs(): Promise<{ totalBytes: number; freeBytes: number }> {
    return this.#step(() => ({ totalBytes: 2 ** 30, freeBytes: 2 ** 30 }))
  }

  #file(path: string): File {
    const file = this.#names.get(path)
    if (file === undefined || file === 'directory') throw new Error(`no file ${path}`)
    return file
  }

  async #step<Result>(act: () => Result): Promise<Result> {
    await Promise.resolve()
    if (this.#isDown) throw new Error('the daemon has crashed')
    this.#stepsCount++
    if (this.#stepsCount !== this.#fault?.atStep) return act()
    this.#isDown = this.#fault.isLast
    if (this.#fault.isDone) act()
    throw Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })
  }

  #tear({ bytes, safeBytes = 0 }: File): Uint8Array {
    const fixture = safeBytes + this.#rng.below(bytes.length - safeBytes + 1)
    return this.#rng.below(2) === 0 ? bytes.slice(0, fixture) : Uint8Array.from(bytes).fill(0, fixture)
  }
}
