import { posix } from 'node:path'
import type { Origin } from '../draft.ts'
import type { Setting } from './macros.ts'
import { readFile, type Reading } from './statements.ts'

/** Yields the variables of each job of `queue [COUNT] [NAMES in|from|matching [SLICE] ITEMS]`. */
export function* queuedJobs({ value, origin }: Setting, reading: Reading): Generator<Map<string, string>, void, void> {
  const { draft, macros } = reading
  const [firstLine = '', ...block] = value.split('\n')
  const text = [macros.expand(firstLine, origin), ...block].join('\n')
  const keyword = /(?<=^|\s)(in|from|matching)(?=[\s([]|$)/i.exec(text)
  const head = text
    .slice(0, keyword?.index)
    .split(/[\s,]+/)
    .filter(Boolean)
  const names = keyword ? head.splice(head.findLastIndex((word) => !/^[A-Za-z_][\w.]*$/.test(word)) + 1) : []
  const count = macros.numberOf({ value: head.join(' ') || '1', origin })
  if (!Number.isInteger(count) || count < 0) throw draft.fault(origin, 'expected a whole number of jobs')
  const rows = keyword
    ? rowsOf(keyword[0].toLowerCase(), text.slice(keyword.index + keyword[0].length), origin, reading)
    : [{ item: '', index: 0 }]
  if (rows.length === 0) draft.note(origin, 'there are no items, so this queues nothing')
  for (const { item, index } of rows) {
    const columns = keyword ? columnsOf(item, names.length > 0 ? names : ['item']) : []
    for (let step = 0; step < count; step++)
      yield new Map([['step', String(step)], ['row', String(index)], ['itemindex', String(index)], ...columns])
  }
}

function rowsOf(kind: string, text: string, origin: Origin, reading: Reading): { item: string; index: number }[] {
  const [, only, rest = ''] =
    (kind === 'matching' ? /^\s*(?:(file|dir|any)s?\s)?(.*)$/is : /^()(.*)$/s).exec(text) ?? []
  const [, start, end, step, list = ''] = /^(?:\[(-?\d*):(-?\d*)(?::(\d*))?\])?\s*(.*)$/s.exec(rest.trim()) ?? []
  const inline = /^\((.*)\)$/s.exec(list)?.[1]
  let items =
    kind === 'from' ? (inline ?? readFile(list, origin, reading)).split(/[\r\n]+/) : (inline ?? list).split(/[\s,]+/)
  items = items.map((item) => item.trim()).filter((item) => item !== '' && !item.startsWith('#'))
  if (kind === 'matching') {
    const { draft, files, directory } = reading
    if (!files) throw draft.unsupported(origin, 'file names can be matched only when the job is submitted')
    const found = items.flatMap((pattern) => files.match(pattern))
    const wanted = found.filter(
      (path) => only?.toLowerCase() !== (files.isDirectory(posix.resolve(directory, path)) ? 'file' : 'dir'),
    )
    items = [...new Set(wanted)]
  }
  return items
    .map((item, index) => ({ item, index }))
    .slice(Number(start || 0), end ? Number(end) : undefined)
    .filter((_, position) => position % Number(step || 1) === 0)
}

/** Splits an item at commas and spaces. The last variable gets the rest of the line. */
function columnsOf(item: string, names: readonly string[]): [string, string][] {
  let rest = item
  return names.map((name, index) => {
    const [taken = '', column = ''] = (index === names.length - 1 ? /^(.*)/ : /^([^\s,]*)[\s,]?\s*/).exec(rest) ?? []
    rest = rest.slice(taken.length)
    return [name.toLowerCase(), column]
  })
}
