import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { comparison, reuse } from '../../bench/discovery/comparisons.ts'
import { detection, massFailure } from '../../bench/discovery/failures.ts'
import { replaceFigure } from '../../bench/discovery/figure.ts'
import { queriesUnderChurn, queryCost } from '../../bench/discovery/queries.ts'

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
