import { closeSync, fstatSync, ftruncateSync, openSync, readdirSync, writeSync } from 'node:fs'
import { copyFileSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import type { DaemonOptions } from './options.ts'

type LogLimits = Pick<DaemonOptions, 'logSize' | 'logFiles'>

/**
 * A log that rotates by size, to `PATH.1`, `PATH.2` and so on. It is copied and truncated rather than renamed, because
 * the process's stderr can be the same file, and a crash report belongs in the current one. Writes are synchronous, so
 * no line is lost in between.
 */
export class LogFile {
  limits: LogLimits
  readonly #path: string
  #fd: number

  constructor(path: string, limits: LogLimits) {
    this.limits = limits
    this.#path = path
    this.#fd = this.#open()
  }

  /** Appends bytes and returns how many were written. Throws the system's errors. */
  write(bytes: Uint8Array): number {
    const { size } = fstatSync(this.#fd)
    if (size > 0 && size + bytes.length > this.limits.logSize) this.#rotate()
    return writeSync(this.#fd, bytes)
  }

  /** Switches to the file that now has the log's name. Keeps the old one if that fails. */
  reopen(): void {
    const old = this.#fd
    this.#fd = this.#open()
    closeSync(old)
  }

  #open(): number {
    return openSync(this.#path, 'a', 0o600)
  }

  #rotate(): void {
    if (!isOpenAt(this.#fd, this.#path)) return this.reopen()
    const pathOf = (number: number): string => `${this.#path}.${number}`
    const numbers = readdirSync(dirname(this.#path))
      .filter((name) => /^(.*)\.[1-9]\d{0,2}$/.exec(name)?.[1] === basename(this.#path))
      .map((name) => Number(name.split('.').at(-1)))
    try {
      for (const number of numbers.toSorted((a, b) => b - a))
        if (number >= this.limits.logFiles) rmSync(pathOf(number))
        else renameSync(pathOf(number), pathOf(number + 1))
      if (this.limits.logFiles > 0) copyFileSync(this.#path, pathOf(1))
    } catch {
      // The disk may be too full for a copy, but a rename needs no space.
      renameSync(this.#path, pathOf(1))
      return this.reopen()
    }
    ftruncateSync(this.#fd)
  }
}

/** Returns whether a file descriptor refers to the file at a path. */
export function isOpenAt(fd: number, path: string): boolean {
  try {
    const [open, named] = [fstatSync(fd), statSync(path)]
    return open.ino === named.ino && open.dev === named.dev
  } catch {
    return false
  }
}
