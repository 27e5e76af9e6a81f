import type { Plain } from '../../overlay/env/index.ts'

/** Storage that survives a node's crash. Writes are durable at once, and reads return copies. */
export class Disk {
  readonly #files = new Map<string, Plain>()

  read(name: string): Plain {
    return structuredClone(this.#files.get(name))
  }

  write(name: string, value: Plain): void {
    this.#files.set(name, structuredClone(value))
  }

  remove(name: string): void {
    this.#files.delete(name)
  }

  /** Deletes all contents, as if the disk had been replaced. */
  erase(): void {
    this.#files.clear()
  }
}
