import { expect, test } from 'vitest'
import { exportReference } from '../../scripts/docs/export-reference.ts'
import { readPage } from '../../scripts/docs/pages.ts'
import { SLOW } from '../support/long-test.ts'

const page = readPage('reference/exports.md')

test('the reference of exports matches the code (update it with `npm run docs`)', SLOW, () => {
  expect(page).toBe(exportReference())
})

test('it shows signatures, but no function bodies or private members', () => {
  expect(page).toMatch(/^async function connect\(.*\): Promise<RoostClient>$/m)
  expect(page).toContain('class Simulation {')
  const code = page.split('\n').filter((line) => !line.trimStart().startsWith('*'))
  expect(code.filter((line) => /(this\.|readonly )#/.test(line))).toEqual([])
})
