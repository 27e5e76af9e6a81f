// @module-tag slow
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { Checkpoints, encodeArchive, SandboxCopies } from '../../../../aem/service/staging/index.ts'
import { CheckpointFiles } from '../../../../aem/data/store/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { checkpointRoutes } from '../../../../aem/service/routes/checkpoints.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { folderWith, noise } from '../../data/folders/fixture.ts'

const MIB = 1024 ** 2
const IDS = ['A', 'B', 'C', 'D'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const jobId = 'a'.repeat(26)
const unitId = `${jobId}.1.0`

/** Sends an archive of 2 MiB, which compresses to half, from node 0 to three replicas. Node 1 has the fault. */
async function replicate(fault: string) {
  const directory = new UnitDirectory(folderWith({ 'work/state': noise(MIB).toString('hex') }))
  const sentBytes = IDS.map(() => 0)
  const reachedLast = Promise.withResolvers<void>()

  async function* carry(at: number, body: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const block of body) {
      sentBytes[at]! += block.length
      if (at === 2) reachedLast.resolve()
      const isLate = sentBytes[at]! > 0.8 * MIB
      if (isLate && at === 0 && fault === 'works') await reachedLast.promise
      if (isLate && at === 1 && fault === 'dies') throw new RoostError('CONNECTION_LOST', 'the relay has died')
      yield isLate && at === 1 && fault === 'damages a block' ? block.toReversed() : block
    }
  }

  async function ask(from: number, to: number, path: string, init?: RequestInit): Promise<Response> {
    const request = new Request(`http://peer${path}`, init)
    if (from === 2 && to === 1 && fault === 'is silent') await once(init!.signal!, 'abort')
    if (from === 2 && to === 1 && fault === 'has other data')
      return encodeArchive(new Response(Buffer.alloc(bytes)), request.headers.get('accept')!)
    init?.signal?.throwIfAborted()
    const response = await routers[to]!.fetch(request, { caller: { via: 'peer', peer: IDS[from] } })
    return request.method === 'GET' ? new Response(ReadableStream.from(carry(to, response.body!)), response) : response
  }

  const controllersOf = (at: number) => ({
    ask: (to: string, path: string, init: RequestInit) => ask(at, IDS.indexOf(to), path, init),
  })
  const sandboxCopies = new SandboxCopies({
    self: IDS[0],
    controllers: controllersOf(0),
    launcher: { directoryOf: () => directory, orderOf: () => ({ jobId }), suspend() {}, resume() {} },
    canRelay: () => true,
  } as never)
  const stores = IDS.map((_, at) => new CheckpointFiles(folderWith({}), at === 1 && fault === 'is full' ? 0 : Infinity))
  const view = () => ({ description: {}, units: [{ node: IDS[0], unitId, state: 'running' }] })
  const routers = stores.map((files, at) => {
    const checkpoints = new Checkpoints({ self: IDS[at], files, view, controllers: controllersOf(at) } as never)
    return checkpointRoutes({ checkpoints, sandboxCopies } as never).onError((error) => Promise.reject(error))
  })

  const bytes = await sandboxCopies.pack(unitId, 1)
  const sha256 = sha256Of(readFileSync(directory.archive(1)))
  await sandboxCopies.give(unitId, { checkpoint: 1, place: 0, keepers: IDS.slice(1) })
  await expect.poll(() => existsSync(directory.archive(1)), { timeout: 20_000 }).toBe(false)
  for (const store of stores.slice(fault === 'is full' ? 2 : 1))
    expect(sha256Of(readFileSync((await store.find({ jobId, checkpoint: 1, place: 0 })).path))).toBe(sha256)
  return { ask, sentMib: sentBytes.map((count) => Math.floor(count / MIB)) }
}

test('each node sends an archive once, compressed, while it arrives, and only to the next replica', async () => {
  const { ask, sentMib } = await replicate('works')
  expect(sentMib).toEqual([1, 1, 1, 0])
  await expect(ask(3, 1, `/units/${unitId}/checkpoints/1?relayed=true`)).rejects.toMatchObject({ code: 'DENIED' })
})

test.each([
  ['dies', 1],
  ['damages a block', 1],
  ['is full', 1],
  ['is silent', 3],
  ['has other data', 3],
])('if the first replica %s, the worker sends the others what they lack', async (fault, mibMax) => {
  expect((await replicate(fault)).sentMib[0]).toBeLessThanOrEqual(mibMax)
})
