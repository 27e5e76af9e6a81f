import { expect, test } from 'vitest'
import { asRoostError, RoostError } from '../../../overlay/error/index.ts'

const COPY = '../../../overlay/error/roost-error.ts?copy'
const { RoostError: OtherError } = (await import(COPY)) as { RoostError: typeof RoostError }

test("two copies of roost recognise each other's errors", () => {
  const theirs = new OtherError('DENIED', 'no')
  expect(OtherError).not.toBe(RoostError)
  expect(asRoostError(theirs)).toBe(theirs)
  expect(new RoostError('DENIED', 'no') instanceof OtherError).toBe(true)
})

test.each([
  ['an error code from a later version', Object.assign(new OtherError('DENIED', 'no'), { code: 'LATER' })],
  ['another error class with a known code', Object.assign(new Error('no'), { code: 'DENIED' })],
  ['a plain object that resembles an error', { name: 'RoostError', code: 'DENIED', message: 'no' }],
])('converts %s to an uncertain INTERNAL error', (_name, thrown) => {
  expect(asRoostError(thrown)).toMatchObject({ code: 'INTERNAL', certain: false, cause: thrown })
})
