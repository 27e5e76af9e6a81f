import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { InputFiles } from '../../../../aem/data/store/index.ts'
import { waitForHolders, type Waiter } from '../../../../aem/execution/index.ts'
import { JOB_PLUGIN_ATTRIBUTES, jobIdOf, SECRETS_INPUT, VerifiedSubmission } from '../../../../aem/protocol/index.ts'
import { formOf } from '../../../../aem/service/http/index.ts'
import { InputKeeper, KeeperChoice, KeptJobs } from '../../../../aem/service/keepers/index.ts'
import { AbsentHolders } from '../../../../aem/service/peers/index.ts'
import { InputReader } from '../../../../aem/service/staging/index.ts'
import { DiskCipher } from '../../../../lib/common/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { quiet, temporaryDirectory } from '../../execution/fixture.ts'

const IDS = [...'ABCDE'].map((letter) => `12D3KooW${letter.repeat(44)}`)
/** The first three replicate the log, and `DESK` controls the job. */
const [LAPTOP, DESK, OTHER_DESK, SERVER, WORKER] = IDS as [string, string, string, string, string]
const bytes = Buffer.from('TOKEN=1')
const input = { name: SECRETS_INPUT, bytes: bytes.length, sha256: sha256Of(bytes) }
const { signal: never } = new AbortController()

type State = 'asleep' | 'breaks' | 'down' | 'removed' | 'full' | 'up'

/** Connects five nodes with real stores. Only `SERVER` and `WORKER` have the label `Gpu`. The test may change `states`. */
function gridWith(where: string, states: Record<string, State> = {}) {
  const [root, runtime] = [temporaryDirectory(), createRuntime(generateKey())]
  const body = { controller: LAPTOP, description: { run: 'true', where, secrets: ['TOKEN'] }, inputs: [input] }
  const empty = new Uint8Array()
  const request = { action: 'job.submit', body, atMs: 0, nonce: empty }
  const statement = { statement: request, signer: LAPTOP, certificate: empty, signature: empty }
  const check = () => ({ owner: 'owner', body })
  const jobId = jobIdOf(statement, runtime.crypto)
  const job = { controller: LAPTOP, units: [{ node: WORKER }], keepers: [] as readonly string[] }
  const infos = IDS.map((id, at) => ({
    id,
    state: 'alive',
    attributes: { ...JOB_PLUGIN_ATTRIBUTES, Gpu: at >= 3 },
  }))
  const nodes = {
    list: () => infos,
    get: (id: string) => infos[IDS.indexOf(id)],
    find: async () => ({ candidates: infos }),
  }
  const replicasOf = (): string[] => IDS.slice(0, 3)
  const trust = { isNodeRemoved: (node: string) => states[node] === 'removed' }
  const ports = {
    nodes,
    runtime,
    replicasOf,
    ownersOf: () => [],
    heirOf: () => undefined,
    isNodeLeaving: () => false,
    ...trust,
  }

  async function ask(from: string, node: string, path: string, init?: RequestInit): Promise<Response> {
    if (states[node] === 'asleep') await new Promise(() => {})
    if (states[node] === 'down' || states[node] === 'removed') throw new RoostError('PEER_UNREACHABLE', 'it is down')
    if (states[node] === 'breaks')
      return new Response(new ReadableStream({ pull: (stream) => stream.error(new Error('reset')) }))
    const [{ keeper, reader, keptJobs }, caller] = [at(node), { via: 'peer', peer: from } as const]
    const call = new Request(`http://peer${path}`, init)
    if (path === '/copies') return keeper.receive(call).then(() => new Response())
    if (path.startsWith('/copies/orders'))
      return Response.json({ state: await keeper.answer(call, path.split('=')[1]) })
    if (path.endsWith('/workers')) return Response.json(await keptJobs.answer(jobId, caller))
    return new Response(await reader.serveWorker(jobId, path.split('/').at(-1)!, { caller }))
  }

  function at(self: string) {
    const host = { self, nodes, runtime, trust, log: quiet }
    const inputs = new InputFiles(`${root}/${self}`, new DiskCipher(runtime.crypto))
    const controllers = { ask: (node: string, path: string, init?: RequestInit) => ask(self, node, path, init) }
    const choice = new KeeperChoice({ host, ports, roomBytes: () => (states[self] === 'full' ? 0 : 100) } as never)
    const keptJobs = new KeptJobs({
      ...{ host, choice, check, replicasOf },
      remoteJobs: { ask: (_: string, path: string) => ask(self, DESK, path), look: async () => job },
      view: () => (replicasOf().includes(self) ? job : undefined),
      statementOf: async () => statement,
      controls: () => self === DESK,
      isHeld: () => true,
    } as never)
    const sweep = { note() {}, whileStoring: (_: unknown, store: () => Promise<void>) => store() }
    const keeper = new InputKeeper({ self, inputs, choice, sweep, controllers, check, crypto: runtime.crypto } as never)
    const holders = new AbsentHolders(host as never)
    return {
      inputs,
      keeper,
      keptJobs,
      reader: new InputReader({ self, inputs, controllers, holders, keptJobs } as never),
    }
  }

  const form = { statement, files: new Map([[input.sha256, bytes]]) }
  return {
    ...{ at, job, form, states },
    submit: async (options?: { isAlone: boolean }) =>
      (job.keepers = await at(LAPTOP).keeper.keep(form, VerifiedSubmission.verify(statement, check), options)),
    copy: (from: string, to?: string) => at(DESK).keeper.order({ jobId, statement, from, to }),
    async holders() {
      const lists = await Promise.all(IDS.map((id) => at(id).inputs.list()))
      return IDS.filter((_, index) => lists[index]!.has(jobId))
    },
    async fetch({ self = WORKER, keepers = job.keepers, signal = never } = {}) {
      const order = { jobId, controller: LAPTOP, keepers, inputs: [], secrets: input }
      return text(await at(self).reader.fetch(order as never, input.name, signal))
    },
  }
}

test.each<[string, string, Record<string, State>, string[]]>([
  ['the replicas of its log, if it may run there', 'true', {}, [LAPTOP, DESK, OTHER_DESK]],
  ['the machines that could run it', 'Gpu', {}, [LAPTOP, SERVER, WORKER]],
  ['no machine that lends too little', 'Gpu', { [WORKER]: 'full' }, [LAPTOP, SERVER]],
  ['no other machine, if none could run it', 'false', {}, [LAPTOP]],
  ['no other machine, if none takes them', 'Gpu', { [SERVER]: 'down', [WORKER]: 'full' }, [LAPTOP]],
  [
    'another machine, if the first two are down',
    'true',
    { [DESK]: 'down', [OTHER_DESK]: 'down' },
    [LAPTOP, SERVER, WORKER],
  ],
])("a job's inputs go to %s", async (_, where, states, expected) => {
  const grid = gridWith(where, states)
  const keepers = await grid.submit()
  expect(keepers.length).toBeGreaterThanOrEqual(Math.min(2, expected.length))
  expect(expected).toEqual(expect.arrayContaining(keepers))
  await expect.poll(grid.holders).toEqual(expected)
})

test('a submission does not wait for a sleeping machine once another has the inputs', async () => {
  expect(await gridWith('true', { [DESK]: 'asleep' }).submit()).toEqual([LAPTOP, OTHER_DESK])
})

test('a keeper without the log serves the worker, and nobody else', async () => {
  const grid = gridWith('Gpu', { [WORKER]: 'full' })
  await grid.submit()
  grid.states[LAPTOP] = 'removed'
  expect(await grid.fetch()).toBe('TOKEN=1')
  await expect(grid.fetch({ self: OTHER_DESK, keepers: [SERVER] })).rejects.toMatchObject({ code: 'DENIED' })
  grid.job.units.push({ node: DESK })
  await expect(grid.fetch({ self: DESK, keepers: [SERVER] })).rejects.toMatchObject({ code: 'DENIED' })
})

test('an order reaches only machines that could run the job, and says if the sender has no copy', async () => {
  const grid = gridWith('Gpu')
  await grid.submit({ isAlone: true })
  await expect(grid.copy(LAPTOP, DESK)).rejects.toMatchObject({ code: 'DENIED' })
  expect([await grid.copy(SERVER), await grid.copy(LAPTOP, SERVER), await grid.copy(SERVER)]).toEqual([
    'lacking',
    'stored',
    'stored',
  ])
  expect(await grid.holders()).toEqual([LAPTOP, SERVER])
})

test('a machine that could not run a job refuses its inputs', async () => {
  const grid = gridWith('Gpu')
  const sent = new Request('http://peer', { method: 'POST', body: formOf(grid.form) })
  await expect(grid.at(DESK).keeper.receive(sent)).rejects.toMatchObject({ code: 'DENIED' })
})

test('a unit finds inputs that have moved since it was assigned', async () => {
  const grid = gridWith('true')
  await grid.submit({ isAlone: true })
  await grid.copy(LAPTOP, OTHER_DESK)
  grid.job.keepers = [OTHER_DESK]
  grid.states[LAPTOP] = 'removed'
  expect(await grid.fetch({ keepers: [LAPTOP] })).toBe('TOKEN=1')
})

/** Starts a fetch of a file that only the submit node has, and resolves once the unit waits for that machine. */
async function fetchWithoutOrigin(origin: State, signal = never) {
  const grid = gridWith('true')
  await grid.submit({ isAlone: true })
  grid.states[LAPTOP] = origin
  const unit: Waiter = {}
  const fetching = waitForHolders(unit, signal, () => grid.fetch({ keepers: [LAPTOP, DESK], signal }))
  await expect.poll(() => unit.activity).toBe(`waiting for ${LAPTOP} to come back with the job's secrets`)
  return { fetching, states: grid.states, unit }
}

test.each(['down', 'breaks'] as const)('a unit waits for the only machine that has its input (%s)', async (origin) => {
  const { fetching, states, unit } = await fetchWithoutOrigin(origin)
  states[LAPTOP] = 'up'
  expect([await fetching, unit.activity]).toEqual(['TOKEN=1', undefined])
})

test('a unit stops waiting for its input when it is cancelled, or the machine is removed', async () => {
  const cancel = new AbortController()
  const cancelled = await fetchWithoutOrigin('down', cancel.signal)
  cancel.abort()
  await expect(cancelled.fetching).rejects.toMatchObject({ code: 'CANCELLED' })

  const { fetching, states } = await fetchWithoutOrigin('down')
  states[LAPTOP] = 'removed'
  await expect(fetching).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})
