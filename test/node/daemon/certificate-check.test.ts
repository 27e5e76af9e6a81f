import { expect, test } from 'vitest'
import { checkCertificate, checkRenewal } from '../../../node/daemon/health/certificate-check.ts'

function checkOn(day: string, isAuthority = false): ReturnType<typeof checkCertificate> {
  const expiresAtMs = Date.parse('2027-01-30T12:00Z')
  return checkCertificate({ expiresAtMs, isAuthority }, { authorityName: 'm1', wallMs: Date.parse(day) })
}

test('reports the expiry date of a valid certificate', () => {
  expect(checkOn('2027-01-01')).toEqual({ name: 'certificate', state: 'ok', detail: 'valid until 30 Jan 2027' })
})

test('warns shortly before expiry and names the authority node', () => {
  expect(checkOn('2027-01-29')).toMatchObject({
    state: 'warning',
    detail: 'expires on 30 Jan 2027',
    hint: expect.stringContaining('once m1 is reachable'),
  })
})

test('gives the commands that replace an expired certificate', () => {
  expect(checkOn('2027-01-31')).toMatchObject({
    state: 'failed',
    detail: 'expired on 30 Jan 2027',
    hint: 'run `roost invite` on m1, then `roost down && roost join TICKET` here',
  })
  expect(checkOn('2027-01-31', true).hint).toContain('roost down && roost up')
})

test('warns once a renewal has been overdue for hours', () => {
  const context = { authorityName: 'm1', usesAuthority: true, canSelfSign: false }
  const checkAt = (time: string) =>
    checkRenewal(Date.parse('2027-01-20T12:00Z'), { ...context, wallMs: Date.parse(time) })
  expect(checkAt('2027-01-20T13:30Z')).toEqual([])
  expect(checkAt('2027-01-21')).toMatchObject([
    { state: 'warning', detail: 'overdue since 20 Jan 2027', hint: expect.stringContaining('check that m1 is up') },
  ])
})
