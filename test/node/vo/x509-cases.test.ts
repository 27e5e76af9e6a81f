import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { CertificateChecker, readAuthority } from '../../../node/vo/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { grid } from './grid.ts'

/** Third-party certificates, both valid and malformed. Each must be rejected cleanly. */
const CASES = join(process.env['ROOST_CASES'] ?? join(import.meta.dirname, '../../../../shared/cases'), 'x509')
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

describe.skipIf(!existsSync(CASES))(`third-party certificates (${CASES}, skipped if missing)`, () => {
  const certificates = existsSync(CASES)
    ? readdirSync(CASES)
        .filter((name) => /\.(pem|json)$/.test(name) && !name.includes('schema'))
        .flatMap((name) => pemsIn(readFileSync(join(CASES, name), 'utf8')))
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

  test('are accepted neither as an authority nor as its subjects', () => {
    for (const pem of certificates) {
      const bytes = bytesOf(pem)
      expect(refusalOf(() => readAuthority(bytes, Date.UTC(2026, 10)))).toBe('CREDENTIAL_INVALID')
    }
  })

  test('are rejected even under their own roots', () => {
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
