import { hash } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import {
  cellsOf,
  commandForItem,
  commandForRow,
  ITEM_SEPARATOR,
  type ItemsOrder,
  type UnitOrder,
  principalOf,
} from '../../protocol/index.ts'
import { INPUTS_TIMEOUT_MS, type FetchInput } from './inputs.ts'

/** How many lists are cached. The oldest is evicted first. */
const LISTS_COUNT_MAX = 4
/** No submission is larger. */
const LIST_BYTES_MAX = 8 * 1024 * 1024

/** Gives the elements of `each` arrays their items. A list is cached, so that not every element fetches it. */
export class ItemLists {
  readonly #fetchInput: FetchInput
  readonly #lists = new Map<string, readonly string[]>()

  constructor(fetchInput: FetchInput) {
    this.#fetchInput = fetchInput
  }

  /** Returns the order with its item in the command and the environment. */
  async fillIn(order: UnitOrder, items: ItemsOrder, signal: AbortSignal): Promise<UnitOrder> {
    const list = await this.listOf(order, items, signal)
    const index = order.array?.index ?? 0
    const item = list[index - 1]
    if (item === undefined) throw new RoostError('UNIT_FAILED', `there is no item ${index}; the job has ${list.length}`)
    return withItem(order, item, items)
  }

  /** Returns the order with its item, if it needs one. Returns undefined if the item is not cached or is invalid. */
  fillInCached(order: UnitOrder): UnitOrder | undefined {
    const { items, array } = order
    if (!items) return order
    const item = this.#lists.get(`${principalOf(order)} ${items.input.sha256}`)?.[(array?.index ?? 0) - 1]
    try {
      return item === undefined ? undefined : withItem(order, item, items)
    } catch {
      // `fillIn` reports the error.
      return undefined
    }
  }

  /** Returns the items of all elements. */
  async listOf(order: UnitOrder, { input }: ItemsOrder, signal: AbortSignal): Promise<readonly string[]> {
    const key = `${principalOf(order)} ${input.sha256}`
    const list = this.#lists.get(key) ?? (await this.#fetch(order, input, signal))
    this.#lists.set(key, list)
    for (const old of [...this.#lists.keys()].slice(0, -LISTS_COUNT_MAX)) this.#lists.delete(old)
    return list
  }

  async #fetch(order: UnitOrder, input: ItemsOrder['input'], signal: AbortSignal): Promise<readonly string[]> {
    const inTime = AbortSignal.any([signal, AbortSignal.timeout(INPUTS_TIMEOUT_MS)])
    const chunks: Uint8Array[] = []
    let bytesCount = 0
    for await (const chunk of await this.#fetchInput(order, input.name, inTime)) {
      bytesCount += chunk.length
      if (bytesCount > LIST_BYTES_MAX) break
      chunks.push(chunk)
    }
    const bytes = Buffer.concat(chunks)
    if (hash('sha256', bytes) !== input.sha256)
      throw new RoostError('UNIT_FAILED', 'the list of items differs from what was submitted')
    return bytes.toString().split(ITEM_SEPARATOR)
  }
}

function withItem(order: UnitOrder, item: string, { argumentsCount, columns }: ItemsOrder): UnitOrder {
  const index = order.array?.index ?? 0
  const { run, env } = columns
    ? commandForRow(order.run, { columns, cells: cellsOf(item, columns), index }, argumentsCount)
    : commandForItem(order.run, { item, index }, argumentsCount)
  return { ...order, run, env: { ...order.env, ...env } }
}
