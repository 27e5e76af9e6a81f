import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { comparison, reuse } from '../../bench/page/comparisons.ts'
import { detection, massFailure } from '../../bench/page/failures.ts'
import { replaceFigure } from '../../bench/page/figure.ts'
import { queriesUnderChurn, queryCost } from '../../bench/page/queries.ts'

const page = readFileSync(join(import.meta.dirname, '../../docs/benchmarks.md'), 'utf8')

test.each([comparison, reuse, detection, massFailure, queriesUnderChurn, queryCost])(
  'regenerating $name replaces only its part of docs/benchmarks.md',
  ({ name }) => {
    const updated = replaceFigure(replaceFigure(page, name, 'stale table'), name, 'fresh table')
    expect(updated).toContain('\nfresh table\n')
    expect(updated).not.toContain('stale table')
    expect(updated.match(/^(#|<!--).*/gm)).toEqual(page.match(/^(#|<!--).*/gm))
  },
)
