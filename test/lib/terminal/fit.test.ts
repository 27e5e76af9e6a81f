import { expect, test } from 'vitest'
import { fitTable, shortened, widthOf } from '../../../lib/terminal/index.ts'
import { formatTable } from '../../../node/cli/table.ts'

const ROWS = [10, 50].map((count) => ({
  id: `job-${count}`,
  user: 'ada',
  node: `lab-${count}`,
  command: `python3 訓練/train.py --data /a/long/path/to/the/data --epochs ${count}`,
}))
const COLUMNS = Object.keys(ROWS[0]!)
const fit = (width: number) => fitTable(ROWS, COLUMNS, { width, elastic: { command: 20 }, optional: ['node', 'user'] })

test('a table fits every width that its required columns allow, and its rows stay distinct', () => {
  for (let width = 18; width < 100; width++) {
    const { rows, columns } = fit(width)
    for (const line of formatTable(rows, columns).split('\n')) expect(widthOf(line)).toBeLessThanOrEqual(width)
    expect(rows.map(({ command }) => String(command).slice(-2))).toEqual(['10', '50'])
  }
  expect(fit(100)).toEqual({ rows: ROWS, columns: COLUMNS })
})

test('a column with one value in all rows goes first', () => {
  expect(fit(38).columns).toEqual(['id', 'node', 'command'])
})

test('a text is cut in the middle, and only if it is too wide', () => {
  expect([shortened('abc\n def', 7), shortened('abcdefghijkl', 9)]).toEqual(['abc def', 'abc...jkl'])
})
