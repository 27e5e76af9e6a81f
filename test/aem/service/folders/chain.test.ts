// @module-tag slow
import { once } from 'node:events'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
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
import { KeeperChoice, verifyJob } from '../../../../aem/service/keepers/index.ts'
import { JOB_PLUGIN_ATTRIBUTES, JobPolicy, subjectOf, SUBMIT_ACTION } from '../../../../aem/protocol/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { quiet } from '../../execution/fixture.ts'
import { folderWith, noise, openStore } from '../../data/folders/fixture.ts'

const MIB = 1024 ** 2
const IDS = ['A', 'B', 'C', 'D', 'E'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const SOON = { timeout: 20_000 }

/** What is special about node 1. */
interface Trait {
  readonly fault?: 'dies' | 'lies' | 'sleeps' | 'is down'
  /** The nodes that know that the policy forbids the job on it. */
  readonly deniedAt?: readonly number[]
  readonly sandboxBytesMax?: number
  readonly lending?: object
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

  async function ask(from: number, to: number, url: string, init: RequestInit): Promise<Response> {
    const [path, role] = url.split('?role=')
    const [service, caller] = [services[to]!, { via: 'peer', peer: IDS[from]! } as const]
    const request = new Request('http://peer', init)
    if (from !== to) requests.push(`${to}${path}`)
    if (faultAt(to) === 'is down') throw new RoostError('PEER_UNREACHABLE', 'it is down')
    if (faultAt(to) === 'sleeps') {
      if (!init.signal!.aborted) await once(init.signal!, 'abort')
      throw new RoostError('CANCELLED', 'cancelled')
    }
    if (path === '/folders/missing') return Response.json(await service.missing(request, caller))
    if (path === '/folders/chunks') return Response.json((await service.receive(request, caller)) ?? {})
    if (path === '/folders/replicate') return Response.json(await service.replicate(request, caller))
    if (path === '/folders/offer') return new Response(await service.accept(request, caller, role as never))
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
      ...JOB_PLUGIN_ATTRIBUTES,
      Index: at,
      ...(trait.kind && { RoostAvailability: `${at === 1 ? trait.kind : 'always'} 99% stated` }),
    },
  }))
  const candidates = trait.worker ? [infos[trait.worker]] : infos.slice(1)
  const nodes = { list: () => infos, get: (id: string) => infos[IDS.indexOf(id)], find: async () => ({ candidates }) }
  const runtime = createRuntime(generateKey())
  const check = (signed: any) => ({ owner: 'owner', body: signed.statement.body })
  const services = IDS.map((self, at) => {
    const { sandboxBytesMax, lending } = at === 1 ? trait : {}
    const denialOn = (_: unknown, { id }: { id: string }) =>
      id === IDS[1] && trait.deniedAt?.includes(at) ? 'no' : undefined
    const ports = {
      nodes,
      runtime,
      lastingPolicy: { denialOn },
      replicasOf: () => replicas,
      ownersOf: () => [],
      heirOf: () => undefined,
      isNodeRemoved: () => false,
      isNodeLeaving: () => false,
    }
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
      check,
      view: () => undefined,
      submissionOf: () => expect.unreachable(),
      choice: new KeeperChoice({ host: { self, nodes, log: quiet }, ports, roomBytes: () => Infinity } as never),
      keptJobs: {
        requireWorker: async () => ({ owner: 'owner', description: { stage: { snapshot } } }) as never,
        fromKeepers: ({ keepers = [] }, _, read) => read(keepers),
      },
      sweep: { note() {}, isNeeded: () => true },
      sandboxBytesMax,
      policyOf: (job) => new JobPolicy({ nodes, policy: { denialOn } } as never, subjectOf(job)),
      lending: () => lending as never,
      logGroups: () => ({
        requireAccepting() {},
        replicasOf: () => replicas,
        routeSubmission: async () => ({ leader: IDS[0]!, isInterim: false }),
      }),
    })
  })
  onTestFinished(() => services.forEach((service) => service.stop()))

  const sign = (fields?: object, isLarge = true): Uint8Array => {
    const job = fields && {
      job: JSON.stringify({ run: 'true', stage: { snapshot: { ...snapshot, files: isLarge ? 500 : 1 } }, ...fields }),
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
    /** By default, the job is held, so that no worker gets its folder. */
    async send(job?: object | null, beforeBatch = async (): Promise<void> => {}) {
      const statement = job === null ? sign() : sign(job ?? { hold: true }, job !== undefined)
      const sink = remoteSink(statement, async (path, init) => (await ask(0, 0, path, init)).json(), local.head)
      await transfer((chunks) => beforeBatch().then(() => chunks.map((chunk) => local.read(chunk))), sink)
      while (!(await sink.replicate()).isComplete);
    },
    /** Returns the submission of a job that may run only `where`. */
    submission(where: string) {
      const body = { controller: IDS[0], description: { run: 'true', where, stage: { snapshot } }, inputs: [] }
      const empty = new Uint8Array()
      const statement = { action: SUBMIT_ACTION, body, atMs: 0, nonce: empty }
      return { statement, signer: IDS[0], certificate: empty, signature: empty } as never
    },
    async passOn(statement: never, at: number, to: number) {
      const shipment = await services[at]!.keep(verifyJob({ statement }, { check, crypto: runtime.crypto }))
      await shipment.sendTo(IDS[to]!)
    },
    /** Flips a bit in the large chunks of node `at` that have these places in the order of their hashes. */
    damage(at: number, places: readonly number[]) {
      const paths = globSync(`${directories[at]}/folders/*/chunks/?/*`).filter(
        (path) => readFileSync(path).length > 100_000,
      )
      for (const path of paths.sort().filter((_, place) => places.includes(place)))
        writeFileSync(
          path,
          readFileSync(path).map((byte, offset) => (offset === 0 ? byte ^ 1 : byte)),
        )
    },
    async stage(at: number, controller = 0, part?: SnapshotPart, holders: readonly number[] = []) {
      const order = { owner: 'owner', jobId: 'job', keepers: [controller, ...holders].map((one) => IDS[one]) } as never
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

test('a folder without a description stays on its node, and then goes only where its job may run', async () => {
  const grid = await start(3, {}, { a: 'small' })
  await grid.send(null)
  expect(grid.requests).toEqual([])
  const statement = grid.submission('Index >= 3')
  await grid.passOn(statement, 0, 3)
  await grid.passOn(statement, 3, 4)
  await expect(grid.passOn(statement, 3, 1)).rejects.toMatchObject({ code: 'DENIED' })
  expect(await grid.holders()).toEqual([0, 3, 4])
})

test('a replica that may not read a folder cannot open it with a ticket of its own', async () => {
  const grid = await start(3, {}, { a: 'small' })
  await grid.send(null)
  const body = encode({ statement: encode(grid.submission('false')), chunks: [], chain: { ticket: 't', relays: [] } })
  await (await grid.ask(1, 0, '/folders/offer', { method: 'POST', body: body as never })).text()
  const read = JSON.stringify({ ticket: 't', sha256: grid.name.sha256, chunks: [sha256Of('small')] })
  await expect(grid.ask(1, 0, '/folders/read', { method: 'POST', body: read })).rejects.toMatchObject({
    code: 'DENIED',
  })
})

test('a worker gets the chunks that are damaged on one holder from another', async () => {
  const grid = await start(2)
  await grid.send()
  grid.damage(0, [0, 1, 2])
  grid.damage(1, [3, 4])
  await grid.stage(2, 0, undefined, [1])
  expect(await grid.holders()).toContain(2)
})

test('a small folder takes one request for each replica', async () => {
  const grid = await start(2, {}, { a: 'small' })
  await grid.send()
  expect([await grid.holders(), grid.requests]).toEqual([[0, 1], ['1/folders/offer']])
})

test.each(['dies', 'lies', 'sleeps'] as const)('the chain goes around a node that %s', async (fault) => {
  const grid = await start(5, { fault })
  await grid.send()
  expect((await grid.holders()).length).toBeGreaterThan(1)
  await expect.poll(grid.holders, SOON).toEqual(fault === 'sleeps' ? [0, 2, 3, 4] : [0, 1, 2, 3, 4])
  expect(grid.sentMib()[2]).toBe(3)
  expect(grid.requests).toContain('1/folders/offer')
})

test.each<[string, Trait, number[]]>([
  ['two servers', { kind: 'always', worker: 1 }, [0, 1]],
  ['two servers, of which one is its worker', { kind: 'always', worker: 2 }, [0, 2]],
  ['a worker in place of a replica', { kind: 'always', worker: 4 }, [0, 4]],
  ['three servers if a replica may sleep', { kind: 'sometimes', worker: 2 }, [0, 2, 3]],
  ['another server if the chosen one stalls', { kind: 'always', worker: 1, fault: 'sleeps' }, [0, 2]],
])('a large folder is stored on %s', { timeout: 30_000 }, async (_, trait, holders) => {
  const grid = await start(3, trait, { a: noise(MIB).toString('hex').repeat(8) })
  await grid.send({})
  await grid.send({})
  await expect.poll(grid.holders, SOON).toEqual(holders)
  expect(grid.requests.includes('2/folders/offer')).toBe(holders.includes(2))
})

test('another node takes the place of one that is down', async () => {
  const grid = await start(2, { fault: 'is down' }, { a: 'small' })
  await grid.send()
  expect(await grid.holders()).toEqual([0, 2])
})

test('a worker names the machine that it must wait for, if no other has the folder', async () => {
  const grid = await start(1, { fault: 'is down' }, { a: 'small' })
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

test('only the submit node hands out tickets, and a ticket opens only its snapshot', async () => {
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
