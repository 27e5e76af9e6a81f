import type { Plain } from '../../overlay/index.ts'
import {
  cellsOf,
  commandForItem,
  commandForRow,
  indexesOf,
  ITEM_SEPARATOR,
  ITEMS_INPUT,
  readDescription,
} from '../protocol/index.ts'

/** Throws `JOB_MALFORMED` if a node would refuse one of a job's items, so that no element of such a job runs. */
export function checkItems(
  raw: Plain,
  inputs: readonly { readonly name: string; readonly bytes?: Uint8Array }[],
): void {
  const bytes = inputs.find(({ name }) => name === ITEMS_INPUT)?.bytes
  if (!bytes) return
  const { run, each: { columns, argumentsCount } = {}, array } = readDescription(raw)
  const items = Buffer.from(bytes).toString().split(ITEM_SEPARATOR)
  const checked = new Set<string>()
  for (const index of array ? indexesOf(array) : []) {
    const item = items[index - 1]
    if (item === undefined) continue
    // Items that differ only in their numbers have the same verdict, and a long list usually consists of such items.
    const pattern = item.replaceAll(/\d{1,18}/g, '0')
    if (checked.has(pattern)) continue
    checked.add(pattern)
    if (columns) commandForRow(run, { columns, cells: cellsOf(item, columns), index }, argumentsCount)
    else commandForItem(run, { item, index }, argumentsCount)
  }
}
