import { expect, test } from 'vitest'
import { exportReference } from '../../scripts/docs/export-reference.ts'
import { packageExports } from '../../scripts/docs/package-exports.ts'
import { readPage } from '../../scripts/docs/pages.ts'

const page = readPage('reference/exports.md')
const modules = packageExports()

test('the index of exports matches the code (update it with `npm run docs`)', () => {
  expect(page).toBe(exportReference(modules))
})

test('it names every export under its entry point', () => {
  for (const [specifier, entries] of modules) {
    const section = page.split('\n## ').find((text) => text.startsWith(`${specifier}\n`))
    for (const { name } of entries) expect(section, specifier).toContain(`\`${name}\``)
  }
})

test('a declaration has its signature, but no function bodies or private members', () => {
  const text = [...modules.values()].flatMap((entries) => entries.map(({ declaration }) => declaration)).join('\n')
  expect(text).toMatch(/^async function connect\(.*\): Promise<RoostClient>$/m)
  expect(text).toContain('class Simulation {')
  const code = text.split('\n').filter((line) => !line.trimStart().startsWith('*'))
  expect(code.filter((line) => /(this\.|readonly )#/.test(line))).toEqual([])
})

test('the index shows the first sentence of a doc comment, and no declarations', () => {
  expect(page).toContain('| `connect` | Creates a client for the local daemon. |')
  expect(page).not.toMatch(/```|\/\*\*/)
})
