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
/** Knows no host of `far`, as where a firewall is between them. */
let behindFirewall: ObjectNode

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'roost-transfer-'))
  const start = (label: string): Promise<ObjectNode> => startObjectNode(join(directory, label), 100 * OBJECT_BYTES_MAX)
  far = await start('far')
  near = await start('near')
  behindFirewall = await start('behind')
  await near.meet(far.network.self, far.network.addresses())
  await behindFirewall.meet(far.network.self, far.network.addresses(), { hasHosts: false })
})

afterAll(async () => {
  for (const node of [near, behindFirewall, far]) await node.stop()
  await rm(directory, { recursive: true })
})

const requestsOverLibp2p = (): number => far.network.metrics()['http_requests'] ?? 0

describe.each([
  ['over connections of their own', () => near, 1],
  ['over libp2p where there is no other way', () => behindFirewall, 5],
] as const)('objects, %s', (_way, asking, requestsCount) => {
  it('are put at another node, which signs that it has them, and got from there', async () => {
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

  it('are refused with the error that the store has for it', async () => {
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

  it('that nobody waits for any more hold up nothing', async () => {
    const { objects } = asking().transfer
    const { self } = far.network
    // More than there may be connections, and buffers at the other end.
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

it('small objects that are put at once lie in few packs, and one that is refused is so alone', async () => {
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
  // Two batches. Of each one object may wait for a look at the room on the disk.
  expect((await packsCount()) - before).toBeOneOf([2, 3, 4])
})

it('objects are put and got at this node in the same way', async () => {
  const { objects } = near.transfer
  const { self } = near.network
  expect(await objects.put(self, name, bytes, options)).toMatchObject({ store: self })
  expect(Buffer.compare(await objects.get(self, name, options), bytes)).toBe(0)
  await expect(objects.get(self, name, { capability: Buffer.of() })).rejects.toMatchObject({ code: 'DENIED' })
})
