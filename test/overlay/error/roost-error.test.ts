import { expect, test } from 'vitest'
import { asRoostError, RoostError } from '../../../overlay/error/index.ts'

const COPY = '../../../overlay/error/roost-error.ts?copy'
const { RoostError: OtherError } = (await import(COPY)) as { RoostError: typeof RoostError }

test('two copies of roost know each other’s errors', () => {
  const theirs = new OtherError('DENIED', 'no')
  expect(OtherError).not.toBe(RoostError)
  expect(asRoostError(theirs)).toBe(theirs)
  expect(new RoostError('DENIED', 'no') instanceof OtherError).toBe(true)
})

test.each([
  ['a code that only a later version has', Object.assign(new OtherError('DENIED', 'no'), { code: 'LATER' })],
  ['the same code in an error of another kind', Object.assign(new Error('no'), { code: 'DENIED' })],
  ['what only reads as one', { name: 'RoostError', code: 'DENIED', message: 'no' }],
])('%s is a mistake, of which nothing is certain', (_name, thrown) => {
  expect(asRoostError(thrown)).toMatchObject({ code: 'INTERNAL', certain: false, cause: thrown })
})
