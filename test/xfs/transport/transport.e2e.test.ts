import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { CAPABILITY, startObjectNode, type ObjectNode } from '../../../bench/support/object-node.ts'
import { isAcknowledged, OBJECT_BYTES_MAX, type ObjectName } from '../../../xfs/protocol/index.ts'
import { objectHash } from '../../../xfs/store/index.ts'

const bytes = Buffer.alloc(OBJECT_BYTES_MAX, 'all that an object holds')
const name: ObjectName = { volume: 'home', hash: objectHash(bytes) }
const options = { capability: CAPABILITY }

let directory: string
let far: ObjectNode
let near: ObjectNode
/** Opens no direct connection to `far`, as if there were a firewall between them. */
let behindFirewall: ObjectNode

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'roost-transfer-'))
  const start = (label: string, hasDirect = true): Promise<ObjectNode> =>
    startObjectNode(join(directory, label), 100 * OBJECT_BYTES_MAX, { hasDirect })
  far = await start('far')
  near = await start('near')
  behindFirewall = await start('behind', false)
  await near.meet(far.network.self, far.network.addresses())
  await behindFirewall.meet(far.network.self, far.network.addresses())
})

afterAll(async () => {
  for (const node of [near, behindFirewall, far]) await node.stop()
  await rm(directory, { recursive: true })
})

const requestsOverLibp2p = (): number => far.network.metrics()['http_requests'] ?? 0

describe.each([
  ['over direct connections', () => near, 0],
  ['over the libp2p fallback', () => behindFirewall, 4],
] as const)('objects, %s', (_way, asking, requestsCount) => {
  it('are stored on another node with a signed acknowledgement, and fetched again', async () => {
    const { objects } = asking().transfer
    const { self, runtime } = far.network
    const before = requestsOverLibp2p()
    const acknowledgement = await objects.put(self, name, bytes, options)
    expect(acknowledgement).toMatchObject({ ...name, store: self, bytesCount: bytes.length })
    expect(isAcknowledged(acknowledgement, runtime.crypto)).toBe(true)
    expect(await far.store.has(name)).toBe(true)
    for (let round = 0; round < 3; round++)
      expect(Buffer.compare(await objects.get(self, name, options), bytes)).toBe(0)
    expect(requestsOverLibp2p() - before).toBe(requestsCount)
  })

  it("fail with the store's own error code", async () => {
    const { objects } = asking().transfer
    const { self } = far.network
    const missing = { volume: 'home', hash: objectHash(Buffer.from('missing')) }
    for (const [ask, code] of [
      [() => objects.get(self, missing, options), 'OBJECT_NOT_FOUND'],
      [() => objects.put(self, missing, bytes, options), 'OBJECT_CORRUPT'],
      [() => objects.get(self, name, { capability: Buffer.of() }), 'DENIED'],
      [() => objects.get(self, { ...name, volume: '../..' }, options), 'USAGE'],
      [() => objects.get(self, name, { ...options, signal: AbortSignal.abort() }), 'CANCELLED'],
    ] as const)
      await expect(ask()).rejects.toMatchObject({ code })
    expect(Buffer.compare(await objects.get(self, name, options), bytes)).toBe(0)
  })

  it('stay available after many aborted requests', async () => {
    const { objects } = asking().transfer
    const { self } = far.network
    // Send more requests than there are connections or remote buffers.
    for (let round = 0; round < 3; round++) {
      const ending = new AbortController()
      const given = Array.from({ length: 40 }, () => objects.get(self, name, { ...options, signal: ending.signal }))
      setTimeout(() => ending.abort(), round)
      const outcomes = await Promise.allSettled(given)
      expect(outcomes.filter(({ status }) => status === 'rejected').length).toBeGreaterThan(0)
    }
    expect(Buffer.compare(await objects.get(self, name, { ...options, timeoutMs: 5_000 }), bytes)).toBe(0)
  })
})

it('concurrent small objects share a few packs, and a rejected one does not affect the others', async () => {
  const packsCount = async (): Promise<number> =>
    (await readdir(join(directory, 'far'), { recursive: true })).filter((path) => /packs\/\w+\/\d/.test(path)).length
  const before = await packsCount()
  const outcomes = Array.from({ length: 100 }, (_, at) => {
    const small = Buffer.alloc(4_096, at)
    return near.transfer.objects
      .put(far.network.self, { ...name, hash: objectHash(small) }, at === 7 ? small.subarray(1) : small, options)
      .then(
        () => 'kept',
        ({ code }: { code: string }) => code,
      )
  })
  expect(await Promise.all(outcomes)).toEqual(Array(100).fill('kept').with(7, 'OBJECT_CORRUPT'))
  // There are two batches. In each, one object may be delayed by the check for free disk space.
  expect((await packsCount()) - before).toBeOneOf([2, 3, 4])
})

it('local objects are stored and fetched through the same interface', async () => {
  const { objects } = near.transfer
  const { self } = near.network
  expect(await objects.put(self, name, bytes, options)).toMatchObject({ store: self })
  expect(Buffer.compare(await objects.get(self, name, options), bytes)).toBe(0)
  await expect(objects.get(self, name, { capability: Buffer.of() })).rejects.toMatchObject({ code: 'DENIED' })
})
