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
import { drawPeerId } from '../../../../sim/engine/names.ts'
import { KeptCatalog, OTHER, OWNER, VO } from './catalog-fixture.ts'

/** Volume grants, presented by nodes that the member has never authorised directly. */

const DAY_MS = 86_400_000
const [node, another] = [drawPeerId(seededRng(2)), drawPeerId(seededRng(3))]

function volumeGrantOf(member: PeerId, { volume = 'home', day = 100 } = {}): VolumeGrant {
  const said = { atMs: day * DAY_MS + 5, nonce: new Uint8Array(16) }
  const signed = statementToSign(VO, { action: VOLUME_GRANT_ACTION, body: { volume }, ...said })
  return { volume, ...said, signature: new SimulatedCrypto(member, 1).sign(STATEMENT_CONTEXT, signed) }
}

/** Reports whether a node may read on behalf of the volume's owner. */
function mayLook(kept: KeptCatalog, peer = node): boolean {
  try {
    kept.ask({ type: 'look', place: { path: '/' }, isLink: false }, peer)
    return true
  } catch (thrown) {
    expect(thrown).toMatchObject({ code: 'SIGNATURE_REQUIRED' })
    return false
  }
}

test('a grant lets any node act for its signer, and for no other member', () => {
  const kept = new KeptCatalog()
  expect(mayLook(kept)).toBe(false)
  kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER) }, node)
  kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER) }, another)
  expect([mayLook(kept), mayLook(kept, another)]).toEqual([true, true])
  const forOther = { type: 'look', by: OTHER, place: { path: '/' }, isLink: false } as const
  expect(() => kept.ask(forOther, node)).toThrow('has not authorised node')
})

test('rejects a grant that was signed by another member, is for another volume, or was altered', () => {
  const kept = new KeptCatalog()
  for (const loan of [
    volumeGrantOf(OTHER),
    volumeGrantOf(OWNER, { volume: 'work' }),
    { ...volumeGrantOf(OWNER), atMs: 7 },
  ])
    expect(() => kept.tell({ type: 'borrow', loan }, node)).toThrow('has not granted')
  expect(mayLook(kept)).toBe(false)
})

test('a grant must be presented daily, and expires with the others signed on the same day', () => {
  const kept = new KeptCatalog()
  const borrow = (day: number, peer = node): void =>
    void kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER, { day }) }, peer)
  borrow(100)
  kept.advance(DAY_MS)
  expect(mayLook(kept)).toBe(false)
  borrow(100)
  expect(mayLook(kept)).toBe(true)
  kept.advance(29 * DAY_MS)
  expect(() => borrow(100)).toThrow('has expired')
  // A newer grant retires the expired day and all earlier ones.
  borrow(130)
  for (const day of [99, 100]) expect(() => borrow(day, another)).toThrow('has expired')
  expect([mayLook(kept), mayLook(kept, another)]).toEqual([true, false])
})
