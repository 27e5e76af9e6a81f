import { randomInt } from 'node:crypto'
import { processOf } from './processes.ts'
import { RecentMap, type Name } from './session/index.ts'

const REMEMBERED_COUNT_MAX = 10_000

/** Tells the catalog which process removes a name, so that `undelete` restores what was deleted together. */
export class Removers {
  readonly #salt = randomInt(2 ** 47)
  /** For each directory, a number that changes when it is listed. */
  readonly #periods = new RecentMap<number, number>(REMEMBERED_COUNT_MAX)
  readonly #creators = new RecentMap<string, { readonly thread: number; readonly period: number }>(REMEMBERED_COUNT_MAX)
  #lastPeriod = 0

  noteCreated({ at, path }: Name, thread: number): void {
    const period = this.#periods.get(at) ?? ++this.#lastPeriod
    this.#periods.set(at, period)
    this.#creators.set(`${at}/${path}`, { thread, period })
  }

  noteListed(directory: number): void {
    this.#periods.delete(directory)
  }

  forget({ at, path }: Name): void {
    this.#creators.delete(`${at}/${path}`)
  }

  /**
   * Returns a number for a thread's process, if that is known. It is 0 for a scratch file, such as SQLite's journal:
   * one that its creator removes before anybody has listed the directory.
   */
  identify(name: Name, thread: number, isDirectory: boolean): number | undefined {
    const creator = this.#creators.get(`${name.at}/${name.path}`)
    this.forget(name)
    if (thread === 0) return undefined
    if (!isDirectory && creator?.thread === thread && creator.period === this.#periods.get(name.at)) return 0
    const pid = processOf(thread)
    return pid === 0 ? undefined : this.#salt + pid
  }
}
