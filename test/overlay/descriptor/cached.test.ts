import { describe, expect, test } from 'vitest'
import {
  derivedFrom,
  DescriptorChecker,
  hashOf,
  isSameNode,
  keyOf,
  mintDescriptor,
  peerKey,
} from '../../../overlay/descriptor/index.ts'
import { Simulation, type NodeHost } from '../../../sim/engine/index.ts'

function aNode(): NodeHost {
  const simulation = new Simulation({ seed: 5 })
  let node: NodeHost | undefined
  simulation.addNode({ mount: (host) => (node = host) })
  return node!
}

describe('values derived from a descriptor', () => {
  const { runtime } = aNode()
  const descriptor = mintDescriptor({ name: 'a', sequence: 1, addresses: [], attributes: {} }, runtime)

  test('are cached for the two most recent callers', () => {
    const [one, other, third] = [{}, {}, {}]
    let derivedCount = 0
    const derive = (): number => ++derivedCount
    expect([one, other, one, other].map((by) => derivedFrom(descriptor, by, derive))).toEqual([1, 2, 1, 2])
    expect(derivedFrom(descriptor, third, derive)).toBe(3)
    expect(derivedFrom(descriptor, third, derive)).toBe(3)
  })

  test('are not enumerable, so they are never copied or sent', () => {
    expect(Object.keys(descriptor)).toEqual([
      'peer',
      'name',
      'sequence',
      'expiresMs',
      'addresses',
      'attributes',
      'signature',
    ])
    expect(keyOf({ ...descriptor })).toBe(keyOf(descriptor))
    expect(hashOf({ ...descriptor })).toBe(hashOf(descriptor))
  })

  test('distinguish versions of one node, and nodes whose keys collide', () => {
    const later = { ...descriptor, sequence: 2 }
    expect(hashOf(later)).not.toBe(hashOf(descriptor))
    expect(isSameNode(later, descriptor)).toBe(true)
    const [one, other] = [
      { ...descriptor, peer: 'costarring' },
      { ...descriptor, peer: 'liquid' },
    ]
    expect(keyOf(one)).toBe(keyOf(other))
    expect(isSameNode(one, other)).toBe(false)
  })

  test('are available on verified descriptors', () => {
    const checked = new DescriptorChecker().check({ ...descriptor }, runtime)
    expect(checked.ok && keyOf(checked.descriptor)).toBe(peerKey(runtime.self))
  })

  test('peer keys are distributed evenly over all 32 bits', () => {
    const simulation = new Simulation({ seed: 9 })
    const keys = Array.from({ length: 4_096 }, () => peerKey(simulation.drawId()))
    for (const shift of [0, 8, 16, 24]) {
      const counts = new Array<number>(16).fill(0)
      for (const key of keys) counts[(key >>> shift) & 15]!++
      expect(Math.min(...counts)).toBeGreaterThan(180)
      expect(Math.max(...counts)).toBeLessThan(340)
    }
  })
})
