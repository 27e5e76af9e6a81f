import { expect, test } from 'vitest'
import { barText } from '../../../lib/terminal/index.ts'
import { fitted } from '../../../lib/terminal/progress-line.ts'

test('the progress bar shows the amount, rate and remaining time', () => {
  const mib = 1_048_576
  expect(barText(50 * mib, 200 * mib, 1_000)).toBe(
    '[######------------------]  25%  50.0 MiB of 200 MiB, 50.0 MiB/s, 3 s left',
  )
  expect(barText(0, 200 * mib, 0)).toBe(`[${'-'.repeat(24)}]   0%  0 B of 200 MiB, 0 B/s`)
  expect(barText(0, 0, 1)).toContain('100%')
  expect(barText(mib, 1_001 * mib, 1_000)).toContain('16 min 40 s left')
})

test('a bar that is too wide for the terminal keeps the time left', () => {
  const line = `replicating ${barText(1e9, 2e9, 80_000)}`
  expect(fitted(line, 200)).toBe(line)
  expect(fitted(line, 79)).toMatch(/^(?=.{79}$)replicating \[#+-+\] +50% .* 1 min 20 s left$/)
})
