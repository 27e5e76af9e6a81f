import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import 'reflect-metadata'
import { KeyUsageFlags, KeyUsagesExtension, X509Certificate as ParsedCertificate } from '@peculiar/x509'
import { describe, expect, test } from 'vitest'
import { CertificateChecker, readAuthority } from '../../../node/vo/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { DAY_MS, grid, machine } from './grid.ts'
import { certificateOf, goodParts, type Parts } from './odd-certificates.ts'
import { profileViolation } from '../../../node/vo/certificate-profile.ts'
import { SLOW } from '../../support/long-test.ts'
import { CASES, NEEDS_CASES } from '../../support/cases.ts'

/** Third-party certificates, both valid and malformed. Each must be rejected cleanly. */
const FOLDER = join(CASES, 'x509')
const FILE_COUNT_MIN = 6

function pemsIn(text: string): string[] {
  const pems = text.replaceAll('\\n', '\n').match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
  return [...new Set(pems)]
}

function bytesOf(pem: string): Uint8Array {
  return Uint8Array.from(Buffer.from(pem.replace(/-----[^-]+-----/g, ''), 'base64'))
}

/** Returns the code of the rejection. */
function refusalOf(check: () => unknown): string {
  try {
    check()
  } catch (error) {
    if (error instanceof RoostError) return error.code
    throw error
  }
  return 'accepted'
}

describe(`third-party certificates (${FOLDER})`, NEEDS_CASES, () => {
  const certificates = existsSync(FOLDER)
    ? readdirSync(FOLDER)
        .filter((name) => /\.(pem|json)$/.test(name) && !name.includes('schema'))
        .flatMap((name) => pemsIn(readFileSync(join(FOLDER, name), 'utf8')))
    : []

  test('are available', () => {
    expect(certificates.length).toBeGreaterThan(FILE_COUNT_MIN)
  })

  test('are not accepted as credentials, in DER or their original form', async () => {
    const at = await grid()
    const { id } = at.first.nodeKey
    for (const pem of certificates)
      for (const bytes of [bytesOf(pem), Uint8Array.from(Buffer.from(pem))])
        expect(refusalOf(() => at.vo.admission.check(id, { certificates: [bytes] }))).toMatch(
          /^(CREDENTIAL_INVALID|MESSAGE_MALFORMED)$/,
        )
  })

  const limboCase = (id: string): { peer_certificate: string; trusted_certs: string[]; expected_result: string } =>
    JSON.parse(readFileSync(join(FOLDER, 'limbo.json'), 'utf8')).testcases.find((one: { id: string }) => one.id === id)

  test.each([
    ['rfc5280::serial::negative', 'a serial number that is not positive'],
    ['rfc5280::eku::ee-wrong-eku', 'an extended key usage'],
    ['rfc5280::eku::ee-without-eku', undefined],
  ])('%s is judged by its own defect', (id, violation) => {
    expect(profileViolation(new X509Certificate(limboCase(id).peer_certificate))).toBe(violation)
  })

  // The originals fail on their key type alone. Here a listed node's certificate carries the extension under test.
  test.each([
    ['rfc5280::ee-aia', '1.3.6.1.5.5.7.1.1'],
    ['rfc5280::eku::ee-without-eku', '2.5.29.15'],
    ['rfc5280::eku::ee-wrong-eku', '2.5.29.37'],
    ['rfc5280::duplicate-extensions', '2.5.29.17'],
    ['rfc5280::ski::critical-ski', '2.5.29.14'],
    ['webpki::eku::ee-critical-eku', '2.5.29.37'],
  ])('%s has its expected result, signed by the authority or by the holder', async (id, oid) => {
    const { first, vo, clock } = await grid()
    const found = limboCase(id)
    const pem = id.includes('ski') ? found.trusted_certs[0]! : found.peer_certificate
    const extensions = new ParsedCertificate(pem).getExtensions(oid)
    expect(extensions).not.toEqual([])
    const good = goodParts(first, first, clock.wallMs)
    for (const signingKey of [good.signingKey, first.nodeKey.privateKey]) {
      const certificates = [await certificateOf({ ...good, signingKey, extensions })]
      expect(refusalOf(() => vo.admission.check(first.nodeKey.id, { certificates }))).toBe(
        found.expected_result === 'SUCCESS' ? 'accepted' : 'CREDENTIAL_INVALID',
      )
    }
  })

  test('are accepted neither as an authority nor as its subjects', () => {
    for (const pem of certificates) {
      const bytes = bytesOf(pem)
      expect(refusalOf(() => readAuthority(bytes, Date.UTC(2026, 10)))).toBe('CREDENTIAL_INVALID')
    }
  })

  test('are rejected even under their own roots', SLOW, () => {
    const roots = certificates.map(bytesOf).flatMap((bytes) => {
      try {
        const x509 = new X509Certificate(bytes)
        const { publicKey } = x509
        if (!x509.ca || !x509.checkIssued(x509)) return []
        return [{ id: '', fingerprint: '', name: 'root', certificate: bytes, publicKey, fromMs: 0, untilMs: 2 ** 45 }]
      } catch {
        return []
      }
    })
    expect(roots.length).toBeGreaterThan(FILE_COUNT_MIN)
    for (const root of roots) {
      const checker = new CertificateChecker(root)
      for (const pem of certificates)
        expect(refusalOf(() => checker.check(bytesOf(pem), { role: 'node', id: '', wallMs: Date.UTC(2026, 10) }))).toBe(
          'CREDENTIAL_INVALID',
        )
    }
  })
})

test('a self-signed certificate is accepted only for a listed key, in its own role and for a limited time', async () => {
  const { first, vo, clock } = await grid()
  const unlisted = await machine(clock)
  const check = async (changes: Partial<Parts>, holder = first): Promise<string> => {
    const parts = { ...goodParts(first, holder, clock.wallMs), signingKey: holder.nodeKey.privateKey, ...changes }
    const certificates = [await certificateOf(parts)]
    return refusalOf(() => vo.admission.check(holder.nodeKey.id, { certificates }))
  }
  expect(await check({})).toBe('accepted')
  expect(await check({}, unlisted)).toBe('CREDENTIAL_INVALID')
  expect(await check({ fromMs: clock.wallMs - 2 * DAY_MS, untilMs: clock.wallMs - DAY_MS })).toBe('CREDENTIAL_EXPIRED')
  const defects: Partial<Parts>[] = [
    { signingKey: first.user.key.privateKey },
    { isAuthority: true },
    { uris: [] },
    { uris: [`roost:member:${first.nodeKey.id}`] },
    { fromMs: clock.wallMs + DAY_MS },
    { untilMs: clock.wallMs + 31 * DAY_MS },
    { extensions: [new KeyUsagesExtension(KeyUsageFlags.keyEncipherment, true)] },
  ]
  for (const defect of defects) expect(await check(defect)).toBe('CREDENTIAL_INVALID')
})
