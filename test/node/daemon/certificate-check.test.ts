import { expect, test } from 'vitest'
import { checkCertificate } from '../../../node/daemon/health/certificate-check.ts'

function checkOn(day: string): ReturnType<typeof checkCertificate> {
  return checkCertificate(Date.parse('2027-01-30T12:00Z'), Date.parse(day))
}

test('reports the expiry date of a valid certificate', () => {
  expect(checkOn('2027-01-01')).toEqual({ name: 'certificate', state: 'ok', detail: 'valid until 30 Jan 2027' })
})

test('warns shortly before expiry', () => {
  expect(checkOn('2027-01-29')).toMatchObject({ state: 'warning', detail: 'expires on 30 Jan 2027' })
})

test('gives the commands that replace an expired certificate', () => {
  expect(checkOn('2027-01-31')).toMatchObject({
    state: 'failed',
    detail: 'expired on 30 Jan 2027',
    hint: expect.stringContaining('roost down && roost up'),
  })
})
