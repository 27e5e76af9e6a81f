import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { loadMemberCertificate } from '../../../node/keys/index.ts'
import { createVo, loadVo } from '../../../node/vo/index.ts'
import { CERTIFICATE_BYTES_MAX, CLOCK_TOLERANCE_MS, RoostError } from '../../../overlay/index.ts'
import { DAY_MS, grid, machine, overTheWire } from './grid.ts'
import type { TestGrid } from './grid.ts'
import { certificateOf, goodParts, someKey } from './odd-certificates.ts'
import type { Parts } from './odd-certificates.ts'

const coded = (code: string): unknown => expect.objectContaining({ code })

async function presenting(at: TestGrid, change: Partial<Parts> = {}): Promise<() => { untilMs: number }> {
  const { at: holder } = await at.joined()
  const certificate = await certificateOf({ ...goodParts(at.first, holder, at.clock.wallMs), ...change })
  return () => at.vo.admission.check(holder.nodeKey.id, { certificates: [certificate] })
}

describe('a peer is admitted', () => {
  test('repeatedly until its certificate expires', async () => {
    const at = await grid()
    const untilMs = at.clock.wallMs + 10 * DAY_MS
    const check = await presenting(at, { untilMs })
    expect(check()).toEqual({ untilMs: untilMs + CLOCK_TOLERANCE_MS })
    expect(check()).toEqual({ untilMs: untilMs + CLOCK_TOLERANCE_MS })
    at.clock.wallMs = untilMs + CLOCK_TOLERANCE_MS
    check()
    at.clock.wallMs++
    expect(check).toThrow(coded('CREDENTIAL_EXPIRED'))
  })

  test('shortly before its certificate is valid, to allow for clock skew', async () => {
    const at = await grid()
    const fromMs = at.clock.wallMs + CLOCK_TOLERANCE_MS
    const check = await presenting(at, { fromMs })
    check()
    at.clock.wallMs--
    expect(check).toThrow(coded('CREDENTIAL_INVALID'))
  })

  test('only until the authority itself expires', async () => {
    const at = await grid()
    const check = await presenting(at, { untilMs: at.clock.wallMs + 20_000 * DAY_MS })
    const { untilMs } = check()
    expect(untilMs).toBeLessThan(at.clock.wallMs + 3_651 * DAY_MS)
  })
})

describe('a peer is rejected', () => {
  test("with another peer's certificate", async () => {
    const { vo, joined } = await grid()
    const [bea, carl] = [await joined(), await joined()]
    expect(() => vo.admission.check(carl.at.nodeKey.id, bea.vo.admission.present())).toThrow(/belongs to/)
    vo.admission.check(bea.at.nodeKey.id, bea.vo.admission.present())
    expect(() => vo.admission.check(carl.at.nodeKey.id, bea.vo.admission.present())).toThrow(
      coded('CREDENTIAL_INVALID'),
    )
  })

  test('from another grid, even one with the same name', async () => {
    const [here, there] = [await grid('twin'), await grid('twin')]
    const nonMember = await there.joined()
    expect(() => here.vo.admission.check(nonMember.at.nodeKey.id, nonMember.vo.admission.present())).toThrow(
      coded('CREDENTIAL_INVALID'),
    )
  })

  test('with a certificate from the authority, unless the roster lists it', async () => {
    const { clock, first, vo } = await grid()
    const unlisted = await machine(clock)
    const certificates = [await certificateOf(goodParts(first, unlisted, clock.wallMs))]
    expect(() => vo.admission.check(unlisted.nodeKey.id, { certificates })).toThrow("is not in the grid's roster")
  })

  test('with a self-made authority', async () => {
    const { clock, vo } = await grid('twin')
    const outsider = await machine(clock)
    const own = await createVo(outsider, { name: 'twin' })
    expect(() => vo.admission.check(outsider.nodeKey.id, own.admission.present())).toThrow(coded('CREDENTIAL_INVALID'))
  })

  test('with a member certificate instead of a node certificate', async () => {
    const { vo, first } = await grid()
    const member = loadMemberCertificate(first.user, vo.fingerprint)!
    expect(() => vo.admission.check(first.user.id, { certificates: [member] })).toThrow(
      /expected a node certificate, got a member certificate/,
    )
  })

  test("with the authority's own certificate", async () => {
    const { vo, first } = await grid()
    const presented = { certificates: [vo.authorityCertificate] }
    expect(() => vo.admission.check(first.nodeKey.id, presented)).toThrow(coded('CREDENTIAL_INVALID'))
  })

  test.each<[string, Partial<Parts>]>([
    ['signed by another key', { signingKey: someKey() }],
    ['with the CA flag', { isAuthority: true }],
    ['without an alternative name', { uris: [] }],
    ['that names another key', { uris: ['roost:node:12D3KooWJrcD8moMtS7L4Kdhwbv6HWUTNSDrMmVAyNYmydTnj84z'] }],
    ['of an unknown role', { uris: ['roost:king:x'] }],
    ['that ends before it begins', { fromMs: Date.UTC(2030, 1), untilMs: Date.UTC(2029, 1) }],
  ])('with a certificate %s', async (_, change) => {
    expect(await presenting(await grid(), change)).toThrow(coded('CREDENTIAL_INVALID'))
  })

  test('with a certificate that names it twice, or in two roles', async () => {
    const at = await grid()
    const { at: holder } = await at.joined()
    const good = goodParts(at.first, holder, at.clock.wallMs)
    const uri = good.uris[0]!
    for (const uris of [[uri, uri], [uri, uri.replace('node', 'member')], [`${uri}, URI:${uri}`], [`${uri} `]]) {
      const certificate = await certificateOf({ ...good, uris })
      expect(() => at.vo.admission.check(holder.nodeKey.id, { certificates: [certificate] })).toThrow(
        coded('CREDENTIAL_INVALID'),
      )
    }
  })

  test('with no certificate, several, an oversized one or PEM', async () => {
    const { vo, joined } = await grid()
    const bea = await joined()
    const [good] = (bea.vo.admission.present() as { certificates: Uint8Array[] }).certificates
    const pem = `-----BEGIN CERTIFICATE-----\n${Buffer.from(good!).toString('base64')}\n-----END CERTIFICATE-----\n`
    const check = (certificates: unknown): unknown => vo.admission.check(bea.at.nodeKey.id, { certificates })
    check([good])
    expect(() => check([])).toThrow(coded('CREDENTIAL_INVALID'))
    expect(() => check([good, good])).toThrow(coded('CREDENTIAL_INVALID'))
    expect(() => check([good, good, good, good])).toThrow(coded('MESSAGE_MALFORMED'))
    expect(() => check([Uint8Array.from(Buffer.from(pem))])).toThrow(coded('CREDENTIAL_INVALID'))
    expect(() => check([Uint8Array.from([...good!, 0])])).toThrow(coded('CREDENTIAL_INVALID'))
    expect(() => check([new Uint8Array(CERTIFICATE_BYTES_MAX + 1)])).toThrow(coded('MESSAGE_MALFORMED'))
  })

  test('if any bit of its certificate is flipped', async () => {
    const { vo, joined } = await grid()
    const bea = await joined()
    const [good] = (bea.vo.admission.present() as { certificates: Uint8Array[] }).certificates
    for (let bit = 0; bit < good!.length * 8; bit++) {
      const changed = good!.slice()
      changed[bit >> 3]! ^= 1 << (bit & 7)
      expect(() => vo.admission.check(bea.at.nodeKey.id, { certificates: [changed] })).toThrow(
        coded('CREDENTIAL_INVALID'),
      )
    }
  })

  test('with arbitrary credentials', async () => {
    const { vo, first } = await grid()
    const bytes = fc.uint8Array({ maxLength: 500 })
    const nearly = fc.record({ certificates: fc.array(bytes, { maxLength: 4 }) })
    fc.assert(
      fc.property(fc.oneof(fc.anything(), nearly), (presented) => {
        try {
          vo.admission.check(first.nodeKey.id, presented)
        } catch (error) {
          expect(error).toBeInstanceOf(RoostError)
          return
        }
        throw new Error('admitted')
      }),
    )
  })
})

describe('renewing', () => {
  test('is due after two thirds of the lifetime, and extends the node and user certificates', async () => {
    const { clock, vo, joined } = await grid()
    const { at, vo: ours } = await joined('Bea')
    const { expiresAtMs } = ours
    clock.wallMs += 19 * DAY_MS
    expect(await ours.certificates.renew()).toBe(false)
    clock.wallMs += 2 * DAY_MS
    expect(await ours.certificates.renew()).toBe(true)
    expect(ours.expiresAtMs).toBe(expiresAtMs + 21 * DAY_MS)
    expect(await ours.certificates.renew()).toBe(false)
    clock.wallMs += 20 * DAY_MS - 1000
    const again = (await loadVo(await at.restarted()))!
    expect(again.member).toEqual({ id: at.user.id, name: 'Bea' })
    expect(again.expiresAtMs).toBe(ours.expiresAtMs)
    vo.admission.check(at.nodeKey.id, overTheWire(again.admission.present()))
  })

  test('works on the first machine too, even for certificates that expired while it was down', async () => {
    const { clock, first, vo } = await grid()
    clock.wallMs += 21 * DAY_MS
    expect(await vo.certificates.renew()).toBe(true)
    clock.wallMs += 100 * DAY_MS
    const again = (await loadVo(await first.restarted()))!
    expect(again.expiresAtMs).toBeGreaterThan(clock.wallMs)
    expect(again.member).toEqual({ id: first.user.id, name: 'Ada' })
    vo.admission.check(first.nodeKey.id, again.admission.present())
  })
})
