import { expect, test } from 'vitest'
import {
  VOLUME_GRANT_ACTION,
  seededRng,
  STATEMENT_CONTEXT,
  statementToSign,
  type VolumeGrant,
  type PeerId,
} from '../../../../overlay/index.ts'
import { SimulatedCrypto } from '../../../../sim/engine/crypto.ts'
import { drawPeerId } from '../../../../sim/engine/peer-ids.ts'
import { CatalogFixture, OTHER, OWNER, VO } from './catalog-fixture.ts'

/** Volume grants, presented by nodes that the member has never authorised directly. */

const DAY_MS = 86_400_000
const [node, another] = [drawPeerId(seededRng(2)), drawPeerId(seededRng(3))]

function signGrant(member: PeerId, { volume = 'home', day = 100 } = {}): VolumeGrant {
  const request = { atMs: day * DAY_MS + 5, nonce: new Uint8Array(16) }
  const signed = statementToSign(VO, { action: VOLUME_GRANT_ACTION, body: { volume }, ...request })
  return { volume, ...request, signature: new SimulatedCrypto(member, 1).sign(STATEMENT_CONTEXT, signed) }
}

/** Reports whether a node may read on behalf of the volume's owner. */
function mayLook(fixture: CatalogFixture, peer = node): boolean {
  try {
    fixture.query({ type: 'look', place: { path: '/' }, isLink: false }, peer)
    return true
  } catch (thrown) {
    expect(thrown).toMatchObject({ code: 'SIGNATURE_REQUIRED' })
    return false
  }
}

test('a grant lets any node act for its signer, and for no other member', () => {
  const fixture = new CatalogFixture()
  expect(mayLook(fixture)).toBe(false)
  fixture.execute({ type: 'borrow', loan: signGrant(OWNER) }, node)
  fixture.execute({ type: 'borrow', loan: signGrant(OWNER) }, another)
  expect([mayLook(fixture), mayLook(fixture, another)]).toEqual([true, true])
  const forOther = { type: 'look', by: OTHER, place: { path: '/' }, isLink: false } as const
  expect(() => fixture.query(forOther, node)).toThrow('has not authorised node')
})

test('rejects a grant that was signed by another member, is for another volume, or was altered', () => {
  const fixture = new CatalogFixture()
  for (const grant of [signGrant(OTHER), signGrant(OWNER, { volume: 'work' }), { ...signGrant(OWNER), atMs: 7 }])
    expect(() => fixture.execute({ type: 'borrow', loan: grant }, node)).toThrow('has not granted')
  expect(mayLook(fixture)).toBe(false)
})

test('a grant must be presented daily, and expires with the others signed on the same day', () => {
  const fixture = new CatalogFixture()
  const presentGrant = (day: number, peer = node): void =>
    void fixture.execute({ type: 'borrow', loan: signGrant(OWNER, { day }) }, peer)
  presentGrant(100)
  fixture.advance(DAY_MS)
  expect(mayLook(fixture)).toBe(false)
  presentGrant(100)
  expect(mayLook(fixture)).toBe(true)
  fixture.advance(29 * DAY_MS)
  expect(() => presentGrant(100)).toThrow('has expired')
  // A newer grant retires the expired day and all earlier ones.
  presentGrant(130)
  for (const day of [99, 100]) expect(() => presentGrant(day, another)).toThrow('has expired')
  expect([mayLook(fixture), mayLook(fixture, another)]).toEqual([true, false])
})

test('a renewal gives one node another day with an expired grant', () => {
  const fixture = new CatalogFixture({ host: { verifyRenewal: (_, use) => use.node === node } })
  const borrow = { type: 'borrow', loan: signGrant(OWNER), by: OWNER, atMs: 0 } as const
  const renew = (peer: PeerId): void => {
    const command = { ...borrow, renewal: Uint8Array.of(1) }
    fixture.catalog.admit(command, peer)
    fixture.execute(command, peer)
  }
  fixture.execute(borrow, node)
  fixture.advance(200 * DAY_MS)
  expect(() => renew(another)).toThrow('cannot verify the renewal')
  renew(node)
  expect([mayLook(fixture), mayLook(fixture, another)]).toEqual([true, false])
  fixture.advance(DAY_MS)
  expect(mayLook(fixture)).toBe(false)
  expect(() => fixture.execute(borrow, node)).toThrow('has expired')
})
