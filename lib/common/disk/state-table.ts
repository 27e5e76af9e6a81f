import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { BoundedMap, shape, type Log, type Shape } from '../../../overlay/index.ts'
import { StateFile } from './state-file.ts'

/** Part of the stored format. A million rows of 100 bytes make files of 400 kB. */
const FILES_COUNT = 256
const CACHED_FILES_COUNT_MAX = 16
const KEY_CHARS_MAX = 256

interface Contents<Value> {
  readonly rows: readonly { readonly key: string; readonly value: Value }[]
}

/**
 * A durable map of small, rarely used values, spread over state files by a hash of the key so that it need not fit in
 * memory. A damaged file is set aside, so losing a row must be safe.
 */
export class StateTable<Value> {
  readonly #directory: string
  readonly #contents: Shape<Contents<Value>>
  readonly #log: Pick<Log, 'warn'>
  readonly #cache = new BoundedMap<string, Contents<Value>>(CACHED_FILES_COUNT_MAX)

  constructor(directory: string, value: Shape<Value>, log: Pick<Log, 'warn'>) {
    const rows = shape.list(shape.record({ key: shape.text(KEY_CHARS_MAX), value }), Infinity)
    this.#directory = directory
    this.#contents = shape.record({ rows }) as Shape<Contents<Value>>
    this.#log = log
  }

  get(key: string): Value | undefined {
    const file = this.#fileOf(key)
    const contents = this.#cache.get(file.path) ?? file.read() ?? { rows: [] }
    this.#cache.renew(file.path, contents)
    return contents.rows.find((row) => row.key === key)?.value
  }

  set(key: string, value: Value): Promise<void> {
    return this.#replace(key, [{ key, value }])
  }

  async delete(key: string): Promise<void> {
    if (this.get(key) !== undefined) await this.#replace(key, [])
  }

  async #replace(key: string, rows: Contents<Value>['rows']): Promise<void> {
    const file = this.#fileOf(key)
    await file.update((before) => ({ rows: [...(before?.rows ?? []).filter((row) => row.key !== key), ...rows] }))
    this.#cache.delete(file.path)
  }

  #fileOf(key: string): StateFile<Contents<Value>> {
    return new StateFile({
      path: join(this.#directory, `${crc32(key) % FILES_COUNT}.json`),
      version: 1,
      parse: (value) => this.#contents(value, 'table'),
      onDamage: { type: 'set-aside', log: this.#log },
    })
  }
}
