import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { withoutDaemon } from '../scripts/build/discovery-package.ts'

test("the package's page on expressions has the language, but not the daemon's attributes or commands", () => {
  const page = withoutDaemon(readFileSync(new URL('../docs/reference/expressions.md', import.meta.url), 'utf8'))
  expect(page).not.toMatch(/RoundTripMs|FreeCores|`Dynamic`|roost (find|node)/)
  for (const heading of ['Values', 'Operators', 'Functions']) expect(page).toContain(`\n## ${heading}\n`)
})
