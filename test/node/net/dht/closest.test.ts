import { describe, expect, test } from 'vitest'
import { ClosestPeers } from '../../../../node/net/dht/closest.ts'
import { generateKey } from '../../../../node/keys/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'

type Dht = ConstructorParameters<typeof ClosestPeers>[0]

const peers = Array.from({ length: 200 }, () => generateKey().id)
const key = new Uint8Array(32).fill(7)

/** A fake DHT that returns these peers and counts its lookups. */
function dhtWith(found: readonly PeerId[]): { dht: Dht; asked: { count: number } } {
  const asked = { count: 0 }
  const closest = async (): Promise<PeerId[]> => {
    asked.count++
    return [...found]
  }
  return { dht: { closest }, asked }
}

const excludeNone = (): boolean => false

describe('the closest nodes', () => {
  test('have the same order on every node that knows them', async () => {
    const closest = new ClosestPeers(dhtWith([]).dht, () => 0)
    const known = peers.slice(0, 50)
    const found = await closest.find(key, { count: 8, known, except: excludeNone })
    expect(found).toHaveLength(8)
    expect(await closest.find(key, { count: 8, known: known.toReversed(), except: excludeNone })).toEqual(found)
    const fewer = await closest.find(key, { count: 3, known, except: excludeNone })
    expect(fewer).toEqual(found.slice(0, 3))
  })

  test('change by only one when one of them leaves', async () => {
    const closest = new ClosestPeers(dhtWith([]).dht, () => 0)
    const known = peers.slice(0, 50)
    const found = await closest.find(key, { count: 8, known, except: excludeNone })
    const without = await closest.find(key, {
      count: 8,
      known: known.filter((peer) => peer !== found[2]),
      except: excludeNone,
    })
    expect(without.slice(0, 7)).toEqual(found.filter((_, index) => index !== 2))
  })

  test('differ from key to key', async () => {
    const closest = new ClosestPeers(dhtWith([]).dht, () => 0)
    const firsts = new Set<PeerId>()
    for (let byte = 0; byte < 16; byte++) {
      const [first] = await closest.find(new Uint8Array(32).fill(byte), { count: 1, known: peers, except: excludeNone })
      firsts.add(first!)
    }
    expect(firsts.size).toBeGreaterThan(8)
  })

  test('are computed locally in a small grid, and also looked up once a minute in a large one', async () => {
    const { dht, asked } = dhtWith(peers.slice(150))
    let nowMs = 0
    const closest = new ClosestPeers(dht, () => nowMs)
    await closest.find(key, { count: 8, known: peers.slice(0, 100), except: excludeNone })
    expect(asked.count).toBe(0)
    const all = await closest.find(key, { count: 200, known: peers.slice(0, 150), except: excludeNone })
    expect(new Set(all)).toEqual(new Set(peers))
    await closest.find(key, { count: 200, known: peers.slice(0, 150), except: excludeNone })
    expect(asked.count).toBe(1)
    nowMs = 60_001
    await closest.find(key, { count: 200, known: peers.slice(0, 150), except: excludeNone })
    expect(asked.count).toBe(2)
  })

  test('include the result of a running lookup, for every caller in a small cell', async () => {
    const { dht, asked } = dhtWith([peers[0]!])
    const closest = new ClosestPeers(dht, () => 0)
    const find = () => closest.find(key, { count: 8, known: [], isPartial: true, except: excludeNone })
    expect(await Promise.all([find(), find()])).toEqual([[peers[0]], [peers[0]]])
    expect(asked.count).toBe(1)
  })

  test('exclude DHT results that are known to be gone', async () => {
    const closest = new ClosestPeers(dhtWith(peers.slice(150)).dht, () => 0)
    const except = (peer: PeerId): boolean => peer === peers[160]
    const all = await closest.find(key, { count: 200, known: peers.slice(0, 150), except })
    expect(all).not.toContain(peers[160])
    expect(all).toHaveLength(199)
  })
})
