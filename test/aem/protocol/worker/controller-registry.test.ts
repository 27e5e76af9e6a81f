import { beforeEach, expect, test } from 'vitest'
import type { Delegation } from '../../../../aem/protocol/index.ts'
import type { ControllerEntry } from '../../../../aem/protocol/ports/stores.ts'
import { ControllerRegistry, REGISTRY_COUNT_MAX } from '../../../../aem/protocol/worker/controller-registry.ts'
import type { Crypto } from '../../../../overlay/index.ts'

const ORIGIN = '12D3KooWJ2sZ9LSRm3Hnkhome11111111111111111111111111'
const OTHER = '12D3KooWJ2sZ9LSRm3Hnkother1111111111111111111111111'
const THIRD = '12D3KooWJ2sZ9LSRm3Hnkthird1111111111111111111111111'

/** Treats a signature as valid if its first byte is 1. */
const crypto = { verify: (_signer, _context, _value, signature) => signature[0] === 1 } as Crypto
const delegation: Delegation = { home: ORIGIN, holders: [ORIGIN, OTHER, THIRD], signature: new Uint8Array(64).fill(1) }

let disk: Map<string, ControllerEntry>
const open = async (isNeeded: (origin: string) => boolean = () => true): Promise<ControllerRegistry> => {
  const store = {
    put: async (controllerEntry: ControllerEntry) => void disk.set(controllerEntry.home, controllerEntry),
    list: async () => [...disk.values()],
    remove: async (origin: string) => void disk.delete(origin),
  }
  const registry = new ControllerRegistry(store, crypto, isNeeded)
  await registry.recover()
  return registry
}

beforeEach(() => {
  disk = new Map()
})

test('accepts the submit node until a failover, then only the highest epoch, even after a restart', async () => {
  const registry = await open()
  registry.require(ORIGIN, ORIGIN)
  expect(() => registry.require(ORIGIN, OTHER)).toThrow(expect.objectContaining({ code: 'CONTROLLER_UNKNOWN' }))
  await registry.register(OTHER, { home: ORIGIN, epoch: 5, mandate: delegation })
  await registry.register(THIRD, { home: ORIGIN, epoch: 9, mandate: delegation })
  for (const epoch of [4, 5, 9])
    await expect(registry.register(OTHER, { home: ORIGIN, epoch, mandate: delegation })).rejects.toMatchObject({
      code: 'CONTROLLER_SUPERSEDED',
    })
  const after = await open()
  after.require(ORIGIN, THIRD)
  expect(() => after.require(ORIGIN, ORIGIN)).toThrow('not by')
  // The submit node needs only a higher epoch, not a delegation.
  await after.register(ORIGIN, { home: ORIGIN, epoch: 10 })
  after.require(ORIGIN, ORIGIN)
})

test('a takeover needs a valid delegation from that submit node which names the new controller', async () => {
  const registry = await open()
  const bad: readonly (Delegation | undefined)[] = [
    undefined,
    { ...delegation, signature: new Uint8Array(64) },
    { ...delegation, holders: [THIRD] },
    { ...delegation, home: OTHER },
  ]
  for (const claim of bad)
    await expect(registry.register(OTHER, { home: ORIGIN, epoch: 7, mandate: claim })).rejects.toMatchObject({
      code: 'DENIED',
    })
  expect(disk.size).toBe(0)
})

test('a full registry evicts submit nodes that have no local units', async () => {
  const registry = await open((origin) => origin === 'home 0')
  for (let number = 0; number <= REGISTRY_COUNT_MAX; number++)
    await registry.register(`home ${number}`, { home: `home ${number}`, epoch: 1 })
  expect(disk.size).toBe(REGISTRY_COUNT_MAX)
  expect([disk.has('home 0'), disk.has('home 1')]).toEqual([true, false])
})
