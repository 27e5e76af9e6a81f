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
import { KeptCatalog, OTHER, OWNER, VO } from './keeper.ts'

/** What a member has lent, in the hands of nodes that he never used. */

const DAY_MS = 86_400_000
const [node, another] = [drawPeerId(seededRng(2)), drawPeerId(seededRng(3))]

function volumeGrantOf(member: PeerId, { volume = 'home', day = 100 } = {}): VolumeGrant {
  const said = { atMs: day * DAY_MS + 5, nonce: new Uint8Array(16) }
  const signed = statementToSign(VO, { action: VOLUME_GRANT_ACTION, body: { volume }, ...said })
  return { volume, ...said, signature: new SimulatedCrypto(member, 1).sign(STATEMENT_CONTEXT, signed) }
}

/** Whether a node may look for the owner of the volume. */
function mayLook(kept: KeptCatalog, peer = node): boolean {
  try {
    kept.ask({ type: 'look', place: { path: '/' }, isLink: false }, peer)
    return true
  } catch (thrown) {
    expect(thrown).toMatchObject({ code: 'SIGNATURE_REQUIRED' })
    return false
  }
}

test('whoever has it may act for its member, and for nobody else', () => {
  const kept = new KeptCatalog()
  expect(mayLook(kept)).toBe(false)
  kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER) }, node)
  kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER) }, another)
  expect([mayLook(kept), mayLook(kept, another)]).toEqual([true, true])
  const forOther = { type: 'look', by: OTHER, place: { path: '/' }, isLink: false } as const
  expect(() => kept.ask(forOther, node)).toThrow('no word of member')
})

test('it is nothing where somebody else has signed it, or for another volume', () => {
  const kept = new KeptCatalog()
  for (const loan of [
    volumeGrantOf(OTHER),
    volumeGrantOf(OWNER, { volume: 'work' }),
    { ...volumeGrantOf(OWNER), atMs: 7 },
  ])
    expect(() => kept.tell({ type: 'borrow', loan }, node)).toThrow('has not lent')
  expect(mayLook(kept)).toBe(false)
})

test('it is shown again each day, and ends with the others of its day', () => {
  const kept = new KeptCatalog()
  const borrow = (day: number, peer = node): void =>
    void kept.tell({ type: 'borrow', loan: volumeGrantOf(OWNER, { day }) }, peer)
  borrow(100)
  kept.advance(DAY_MS)
  expect(mayLook(kept)).toBe(false)
  borrow(100)
  expect(mayLook(kept)).toBe(true)
  kept.advance(29 * DAY_MS)
  expect(() => borrow(100)).toThrow('too long ago')
  // Once a newer one has come nothing is left of that day, nor of those before.
  borrow(130)
  for (const day of [99, 100]) expect(() => borrow(day, another)).toThrow('too long ago')
  expect([mayLook(kept), mayLook(kept, another)]).toEqual([true, false])
})
