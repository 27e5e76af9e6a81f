// @module-tag slow
import { once } from 'node:events'
import { join } from 'node:path'
import { encode } from 'cborg'
import { expect, onTestFinished, test } from 'vitest'
import { SharedFileSystems } from '../../../../aem/execution/index.ts'
import {
  remoteSink,
  SEND_FOLDER_ACTION,
  sha256Of,
  transfer,
  type SnapshotPart,
} from '../../../../aem/data/folders/index.ts'
import { HashCache, LocalSnapshot, selectFiles } from '../../../../aem/data/folders/scan/index.ts'
import { FolderService } from '../../../../aem/service/folders/index.ts'
import { JobPolicy, subjectOf, SUBMIT_ACTION } from '../../../../aem/protocol/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { quiet } from '../../execution/fixture.ts'
import { folderWith, noise, openStore } from '../../data/folders/fixture.ts'

const MIB = 1024 ** 2
const IDS = ['A', 'B', 'C', 'D', 'E'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const SOON = { timeout: 20_000 }

/** What is special about node 1. */
interface Trait {
  readonly fault?: 'dies' | 'lies' | 'sleeps' | 'is a lost leader'
  /** The nodes that know that the policy forbids the job on it. */
  readonly deniedAt?: readonly number[]
  readonly sandboxBytesMax?: number
  readonly lending?: object
  /** Whether no node runs the job. */
  readonly isQueued?: boolean
  /** Its availability. If this is set, the other nodes are always up. */
  readonly kind?: 'always' | 'sometimes'
  /** The only node that can run the job. */
  readonly worker?: number
}

/** Connects five folder services. Node 0 is the submit node, and the first `replicasCount` replicate its log. */
async function start(
  replicasCount: number,
  trait: Trait = {},
  files: Record<string, Buffer | string> = { a: noise(3 * MIB) },
) {
  const local = new LocalSnapshot(new HashCache(undefined, ''), { chunking: 'content-defined' })
  const snapshot = await local.take(await selectFiles([{ name: '.', file: folderWith(files) }]))
  const name = { owner: 'owner', sha256: snapshot.sha256 }
  const replicas = IDS.slice(0, replicasCount)
  const [sentBytes, directories, requests] = [IDS.map(() => 0), IDS.map(() => folderWith({})), [] as string[]]
  const batchSizes: number[] = []
  const faultAt = (at: number): Trait['fault'] => (at === 1 ? trait.fault : undefined)

  async function* carry(at: number, stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of stream) {
      sentBytes[at]! += piece.length
      const fault = sentBytes[at]! > MIB && piece.length > 1_000 && faultAt(at)
      if (fault === 'dies') throw new RoostError('CONNECTION_LOST', 'the relay has died')
      yield fault === 'lies' ? piece.toReversed() : piece
    }
  }

  async function ask(from: number, to: number, path: string, init: RequestInit): Promise<Response> {
    const [service, caller] = [services[to]!, { via: 'peer', peer: IDS[from]! } as const]
    const request = new Request('http://peer', init)
    if (from !== to) requests.push(`${to}${path}`)
    if (faultAt(to) === 'is a lost leader') throw new RoostError('PEER_UNREACHABLE', 'cannot reach the leader')
    if (faultAt(to) === 'sleeps') {
      if (!init.signal!.aborted) await once(init.signal!, 'abort')
      throw new RoostError('CANCELLED', 'cancelled')
    }
    if (path === '/folders/missing') return Response.json(await service.missing(request, caller))
    if (path === '/folders/chunks') return Response.json((await service.receive(request, caller)) ?? {})
    if (path === '/folders/replicate') return Response.json(await service.replicate(request, caller))
    if (path === '/folders/offer') return new Response(await service.accept(request, caller))
    const body = JSON.parse(init.body as string)
    if (path === '/folders/read') return new Response(ReadableStream.from(carry(to, await service.relay.read(body))))
    const batch = await service.serve('job', body, caller)
    batchSizes.push(batch.length)
    return new Response(batch)
  }

  const infos = IDS.map((id, at) => ({
    id,
    rank: 0,
    state: 'alive',
    attributes: {
      ...(trait.kind && { RoostAvailability: `${at === 1 ? trait.kind : 'always'} 99% stated` }),
    },
  }))
  const candidates = trait.worker ? [infos[trait.worker]] : infos.slice(1)
  const nodes = { get: (id: string) => infos[IDS.indexOf(id)], find: async () => ({ candidates }) }
  const leaders = trait.fault === 'is a lost leader' ? [IDS[1], IDS[1], IDS[2]] : []
  const services = IDS.map((self, at) => {
    const { sandboxBytesMax, lending } = at === 1 ? trait : {}
    const denialOn = (_: unknown, { id }: { id: string }) =>
      id === IDS[1] && trait.deniedAt?.includes(at) ? 'no' : undefined
    return new FolderService({
      bytesMax: 2 ** 34,
      shared: new SharedFileSystems(undefined),
      host: {
        self,
        nodes,
        trust: {},
        lending,
        log: quiet,
        dataDir: directories[at],
        runtime: { wallMs: Date.now(), crypto: createRuntime(generateKey()).crypto },
      } as never,
      controllers: { ask: (to, path, init) => ask(at, IDS.indexOf(to), path, init!) },
      check: (signed: any) => ({ owner: 'owner', body: signed.statement.body }),
      view: () => ({ units: (trait.isQueued ? [] : IDS.slice(1)).map((node) => ({ node })) }) as never,
      submissionOf: async () => ({ owner: 'owner', submission: { description: { stage: { snapshot } } } }) as never,
      sandboxBytesMax,
      controllerOf: (origin) => origin,
      policyOf: (job) => new JobPolicy({ nodes, policy: { denialOn } } as never, subjectOf(job)),
      lending: () => lending as never,
      logGroups: () => ({
        requireAccepting() {},
        replicasOf: () => replicas,
        mayGive: (peer) => replicas.includes(peer) && replicas.includes(self),
        routeSubmission: async () => ({ leader: leaders.shift() ?? IDS[0]!, isInterim: false }),
        copyToReplicas: (_, copy) => copy(replicas).then(() => []),
      }),
    })
  })
  onTestFinished(() => services.forEach((service) => service.stop()))

  const sign = (fields?: object): Uint8Array => {
    const job = fields && {
      job: JSON.stringify({ run: 'true', stage: { snapshot: { ...snapshot, files: 500 } }, ...fields }),
    }
    const empty = new Uint8Array()
    return encode({
      statement: {
        action: SEND_FOLDER_ACTION,
        body: { controller: IDS[0], sha256: name.sha256, ...job },
        atMs: 0,
        nonce: empty,
      },
      signer: IDS[0],
      certificate: empty,
      signature: empty,
    })
  }
  const stores = () => directories.map((directory) => openStore({}, join(directory, 'folders')))
  return {
    ...{ ask, sign, name, requests, stores, batchSizes },
    sentMib: () => sentBytes.map((bytes) => Math.round(bytes / MIB)),
    holders: async () =>
      (await Promise.all(stores().map((store) => store.missing(name)))).flatMap(({ chunks }, at) =>
        chunks.length ? [] : at,
      ),
    async send(job?: object, beforeBatch = async (): Promise<void> => {}) {
      const sink = remoteSink(sign(job), async (path, init) => (await ask(0, 0, path, init)).json(), local.head)
      await transfer((chunks) => beforeBatch().then(() => chunks.map((chunk) => local.read(chunk))), sink)
      while (!(await sink.replicate()).isComplete);
    },
    /** Has node `at` pass the folder on to the nodes in `to`, after both have joined the log. */
    async passOn(at: number, to: readonly number[]) {
      replicas.push(...[at, ...to].map((index) => IDS[index]!))
      const body = { controller: IDS[0], description: { run: 'true', stage: { snapshot } }, inputs: [] }
      const empty = new Uint8Array()
      const statement = { action: SUBMIT_ACTION, body, atMs: 0, nonce: empty }
      const signed = { statement, signer: IDS[0], certificate: empty, signature: empty }
      await services[at]!.keepAgain(
        signed as never,
        to.map((index) => IDS[index]!),
      )
    },
    async stage(at: number, controller = 0, part?: SnapshotPart) {
      const order = { owner: 'owner', jobId: 'job', controller: IDS[controller] } as never
      using _folder = await services[at]!.open(order, snapshot, {
        signal: new AbortController().signal,
        onProgress() {},
        ...(part && { part }),
      })
    },
  }
}

test('each node sends a folder once, compressed, while it is still being uploaded', async () => {
  const grid = await start(5, {}, { a: noise(3 * MIB).toString('hex') })
  let batchesCount = 0
  await grid.send(undefined, async () => {
    if (batchesCount++ > 0) await expect.poll(() => grid.sentMib()[3], SOON).toBeGreaterThan(0)
  })
  await expect.poll(grid.holders, SOON).toEqual([0, 1, 2, 3, 4])
  expect(grid.sentMib()).toEqual([3, 3, 3, 3, 0])
})

test('a new replica fetches a folder from the others and passes it on, but other nodes may not read it', async () => {
  const grid = await start(2, { isQueued: true }, { a: 'small' })
  await grid.send()
  await grid.passOn(2, [3])
  expect(await grid.holders()).toEqual([0, 1, 2, 3])
  const read = grid.ask(4, 3, '/jobs/job/folder', { method: 'POST', body: '{"chunks":[]}' })
  await expect(read).rejects.toMatchObject({ code: 'DENIED' })
})

test('a small folder takes one request for each replica', async () => {
  const grid = await start(2, {}, { a: 'small' })
  await grid.send()
  expect([await grid.holders(), grid.requests]).toEqual([[0, 1], ['1/folders/offer']])
})

test.each(['dies', 'lies', 'sleeps'] as const)('the chain goes around a node that %s', async (fault) => {
  const grid = await start(4, { fault })
  await grid.send()
  expect((await grid.holders()).length).toBeGreaterThan(2)
  await expect.poll(grid.holders, SOON).toEqual(fault === 'sleeps' ? [0, 2, 3] : [0, 1, 2, 3])
  expect(grid.sentMib()[2]).toBe(3)
  expect(grid.requests).toContain('1/folders/offer')
})

test.each<[string, Trait, number[]]>([
  ['a majority of servers', { kind: 'always', worker: 1 }, [0, 1]],
  ['the majority that includes its worker', { kind: 'always', worker: 2 }, [0, 2]],
  ['a majority and its worker', { kind: 'always', worker: 4 }, [0, 1, 4]],
  ['all replicas if one may sleep', { kind: 'sometimes', worker: 2 }, [0, 1, 2]],
  ['another server if the chosen one stalls', { kind: 'always', worker: 1, fault: 'sleeps' }, [0, 2]],
])('a large folder is stored on %s', { timeout: 30_000 }, async (_, trait, holders) => {
  const grid = await start(3, trait, { a: noise(MIB).toString('hex').repeat(8) })
  await grid.send({})
  await grid.send()
  await expect.poll(grid.holders, SOON).toEqual(holders)
  expect(grid.requests.includes('2/folders/offer')).toBe(holders.includes(2))
})

test('a folder is accepted when the leader of the log is lost and replaced', async () => {
  const grid = await start(3, { fault: 'is a lost leader' }, { a: 'small' })
  await grid.send()
  expect(await grid.holders()).toEqual([0, 2])
})

test('a worker names the machine that it must wait for, if no other has the folder', async () => {
  const grid = await start(1, { fault: 'is a lost leader' }, { a: 'small' })
  await expect(grid.stage(2, 1)).rejects.toMatchObject({
    activity: `waiting for ${IDS[1]} to come back with the job's folder`,
  })
})

test('workers fetch from each other', async () => {
  const grid = await start(1)
  await grid.send()
  await Promise.all([1, 2, 3, 4].map((at) => grid.stage(at)))
  expect(grid.sentMib().toSorted()).toEqual([0, 3, 3, 3, 3])
})

test.each<[string, Trait, object, number[]]>([
  ['reaches the likely workers', {}, {}, [0, 1, 2]],
  ['of a held job reaches no worker', {}, { hold: true }, [0]],
  ['skips a node that the policy forbids', { deniedAt: [0] }, {}, [0, 2, 3]],
  ["is refused by a node's own policy", { deniedAt: [1] }, {}, [0, 2]],
  ['is refused by a paused node', { lending: { disk: {}, pause: { reason: 'in use' } } }, {}, [0, 2]],
  ['is refused above the lent disk space', { lending: { disk: { jobsBytes: MIB } } }, {}, [0, 2]],
  ['is refused above the sandbox limit', { sandboxBytesMax: MIB }, {}, [0, 2]],
])('before the submission, the folder %s', async (_, trait, fields, holders) => {
  const grid = await start(1, trait)
  await grid.send({ nodes: 2, ...fields })
  await expect.poll(grid.holders, SOON).toEqual(holders)
  expect(grid.stores()[1]!.has(grid.name, grid.name.sha256)).toBe(holders.includes(1))
})

test('only a replica hands out tickets, and a ticket opens only its snapshot', async () => {
  const { ask, sign, send, name, stores } = await start(2, {}, { a: 'listed' })
  await send()
  await stores()[1]!.write(name, [Buffer.from('other')])
  const offer = {
    method: 'POST',
    body: encode({ statement: sign({}), chunks: [], chain: { ticket: 't', relays: [] } }) as never,
  }
  const read = async (text: string): Promise<string> => {
    const body = JSON.stringify({ ticket: 't', sha256: name.sha256, chunks: [sha256Of(text)] })
    return (await ask(4, 1, '/folders/read', { method: 'POST', body })).text()
  }
  for (const to of [0, 1]) await expect(ask(4, to, '/folders/offer', offer)).rejects.toMatchObject({ code: 'DENIED' })
  await expect(read('listed')).rejects.toMatchObject({ code: 'DENIED' })
  await (await ask(0, 1, '/folders/offer', offer)).text()
  expect([await read('listed'), await read('other')]).toEqual([expect.stringContaining('listed'), ''])
})

test("an element's own inputs arrive compressed", async () => {
  const grid = await start(1, {}, { a: '1,2,3\n'.repeat(10_000) })
  await grid.send()
  await grid.stage(1, 0, { name: '/a', select: ({ entries }) => entries })
  expect(await grid.holders()).toEqual([0, 1])
  expect(Math.max(...grid.batchSizes)).toBeLessThan(1_000)
})
