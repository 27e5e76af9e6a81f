import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../overlay/index.ts'
import { errorReference } from '../../scripts/docs/error-reference.ts'
import { readPage } from '../../scripts/docs/pages.ts'

const page = readPage('reference/errors.md')

test('the error reference matches the code (update it with `npm run docs`)', () => {
  expect(page).toBe(errorReference())
})

test('every error code is listed exactly once', () => {
  const listed = [...page.matchAll(/^\| `([A-Z_]+)` \|/gm)].map((match) => match[1])
  expect(listed).toEqual(Object.keys(ERROR_CODES))
})
