import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { benchmarkFigure } from '../../bench/page/benchmark-figure.ts'
import { replaceFigure } from '../../bench/page/figure.ts'
import { FIGURES } from '../../bench/page/figures.ts'

const page = readFileSync(join(import.meta.dirname, '../../docs/benchmarks.md'), 'utf8')

test.each(FIGURES)('regenerating $name replaces only its part of docs/benchmarks.md', ({ name }) => {
  const updated = replaceFigure(replaceFigure(page, name, 'stale table'), name, 'fresh table')
  expect(updated).toContain('\nfresh table\n')
  expect(updated).not.toContain('stale table')
  expect(updated.match(/^(#|<!--).*/gm)).toEqual(page.match(/^(#|<!--).*/gm))
})

test('a table shows a result beside its peer, and refuses a benchmark that skipped it', () => {
  const { render } = benchmarkFigure({ name: 'a', command: 'a.ts', peer: 'ssh', lines: [['Echo', /^echo/]] })
  const echo = { name: 'echo', median: '500', baseline: '2000', unit: 'ms', count: '7' }
  expect(render([echo])).toContain('| Echo | 500 ms | 2,000 ms | 0.25 | 7 |')
  expect(() => render([{ ...echo, name: 'other' }])).toThrow('a.ts has no result that matches /^echo/')
})
