import { expect, test } from 'vitest'
import { readPage } from '../../scripts/docs/pages.ts'
import { parseSteps, runSteps } from '../../scripts/docs/tutorial.ts'

/** Results that do not depend on ids, timing or hardware, keyed by the start of the command. */
const RESULTS: Readonly<Record<string, readonly string[]>> = {
  'roost find': ['dev-1', 'dev-2', 'dev-3'],
  'roost run --nodes 3': ['hello from unit 0 of 3', 'hello from unit 1 of 3', 'hello from unit 2 of 3'],
  'cat results/linear': ['y = 3.00 + 0.50 x'],
  'cat results/*': ['curved', 'leverage', 'linear', 'outlier'].map((name) => `${name}.csv: y = 3.00 + 0.50 x`),
  'cat fit-0.log': ['fitting data/curved.csv'],
  'cat count.txt': ['5 words.txt'],
  'roost ps': ['count', 'done'],
  'roost fs ls': ['results', 'words.txt'],
  'roost fs cat': ['ONE TWO THREE FOUR FIVE'],
  'roost run -- echo': ['still running'],
}

test('every command of the tutorial succeeds and gives the results that the page shows', () => {
  const documented = parseSteps(readPage('getting-started.md'))
  for (const [source, steps] of Object.entries({ documented, actual: runSteps(documented) }))
    for (const [start, results] of Object.entries(RESULTS)) {
      const step = steps.find(({ command }) => command.startsWith(start))
      for (const result of results) expect(step?.output, `${source} output of ${start}`).toContain(result)
    }
})
