import type { AbortSignalLike } from './env.ts'

/** A minimal AbortController and signal in one object, for protocol code that cannot use web globals. */
export class Abort implements AbortSignalLike {
  #isAborted = false
  readonly #listeners = new Set<() => void>()

  get aborted(): boolean {
    return this.#isAborted
  }

  abort(): void {
    this.#isAborted = true
    for (const listener of this.#listeners) listener()
    this.#listeners.clear()
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.add(listener)
  }

  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.delete(listener)
  }
}
