import { afterEach, expect, test, vi } from 'vitest'
import { asRoostError, shuffle, STATEMENT_CONTEXT, statementToSign, type PeerId } from '../../../../overlay/index.ts'
import { StorageBook } from '../../../../overlay/quota/storage-book.ts'
import { Simulation, uniformLatency } from '../../../../sim/engine/index.ts'
import { FileMachine, type FileDaemon } from '../../../../sim/files/file-machine.ts'
import { Allowance } from '../../../../xfs/protocol/data/allowance.ts'
import { USE_ACTION, VolumeSession, type Member } from '../../../../xfs/protocol/index.ts'
import { SimulatedQuotas } from '../../../overlay/quota/simulated-quotas.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { SLOW } from '../../../support/long-test.ts'

type Command = Parameters<VolumeSession['execute']>[1]

afterEach(() => void vi.restoreAllMocks())

/** Simulated file machines whose users form one group. Volume `vN` belongs to the user of machine N. */
class Lab {
  readonly sim: Simulation
  readonly quotas = new SimulatedQuotas(() => this.sim)
  readonly machines: FileMachine[] = []
  readonly ids: PeerId[] = []

  constructor(seed = 1) {
    this.sim = new Simulation({ seed, codecMode: 'strict', latency: uniformLatency({ minMs: 0.5, maxMs: 10 }) })
  }

  async start(machineCount: number, storageBytes?: number): Promise<this> {
    const shared = { key: undefined, directory: new Map(), ids: () => this.ids, onGroupEvent() {}, onRemove() {} }
    while (this.ids.length < machineCount) {
      const machine = new FileMachine({
        ...shared,
        observeService: (_, service) => service,
        startQuotas: (parts) => this.quotas.start(parts),
      })
      this.machines.push(machine)
      this.ids.push(this.sim.addNode({ mount: (node) => machine.mount(node) }))
    }
    await this.quotas.change({ groups: new Map([['lab', this.ids]]) })
    await this.quotas.createLedger(this.ids[0]!)
    if (storageBytes !== undefined) await this.quotas.set({ group: 'lab' }, { storageBytes })
    for (const at of this.ids.keys())
      await this.sim.runTask(
        () => this.daemon(at).volumes.make(`v${at}`, this.member(at), { copiesCount: 1, quorumCount: 1 }),
        60_000,
      )
    return this
  }

  daemon(at: number): FileDaemon {
    return this.machines[at]!.daemon!
  }

  session(at: number): VolumeSession {
    return new VolumeSession(this.daemon(at).volumes.of(`v${at}`), this.member(at), this.daemon(at))
  }

  write(at: number, path: string, bytes: number): Promise<unknown> {
    const body = async function* (): AsyncIterable<Uint8Array> {
      yield new Uint8Array(bytes).fill(1)
    }
    return this.daemon(at).writer.write(this.session(at), path, body(), {
      mode: 0o644,
      signal: new AbortController().signal,
    })
  }

  /** Runs a write or a command to its end, and returns `ok` or the error. */
  put(at: number, path: string, bytes: number): Promise<string> {
    return this.#outcome(() => this.write(at, path, bytes))
  }

  do(at: number, command: Command): Promise<string> {
    return this.#outcome(() =>
      this.session(at).execute(['copy', 'set'].includes(command.type) ? 'entry' : 'done', command),
    )
  }

  /** Returns the size of all distinct file versions, in the most advanced replica of each catalog. */
  get storedBytes(): number {
    let total = 0
    for (const at of this.ids.keys()) {
      const applied = ({ volumes }: FileDaemon): number => volumes.of(`v${at}`).group?.appliedIndex ?? -1
      const [newest] = this.machines.map(({ daemon }) => daemon!).sort((one, other) => applied(other) - applied(one))
      const rows = newest!.volumes.catalogs.findLast(({ volume }) => volume?.id.startsWith(`v${at}-`))?.rows
      if (!rows) continue
      const trees = [rows, ...Array.from(rows.snapshots.entriesFrom(''), ([key]) => rows.past.get(key)!)]
      const versions = trees.flatMap(({ inodes }) =>
        Array.from(inodes.entriesFrom(''), ([, { map, sizeBytes }]) => [map, map ? sizeBytes : 0] as const),
      )
      for (const bytes of new Map(versions).values()) total += bytes
    }
    return total
  }

  #outcome(task: () => Promise<unknown>): Promise<string> {
    return this.sim.runTask(
      () =>
        task().then(
          () => 'ok',
          (thrown) => `${asRoostError(thrown).code} ${asRoostError(thrown).message}`,
        ),
      60_000,
    )
  }

  member(at: number, volume = `v${at}`): Member {
    const { self, runtime } = this.daemon(at)
    const [body, when] = [
      { volume, node: self },
      { atMs: Math.floor(runtime.wallMs), nonce: new Uint8Array(16) },
    ]
    const signature = runtime.crypto.sign(
      STATEMENT_CONTEXT,
      statementToSign('grid', { action: USE_ACTION, body, ...when }),
    )
    return { id: self, word: { ...body, ...when, signature } }
  }
}

const remove = (path: string): Command => ({ type: 'remove', place: { path }, isDirectory: false })

test('volumes share a quota to the byte, and a refused write changes nothing', async () => {
  const lab = await new Lab().start(3, 1_000)
  expect([await lab.put(0, '/a', 600), await lab.put(1, '/b', 400), await lab.put(1, '/b', 400)]).toEqual([
    'ok',
    'ok',
    'ok',
  ])
  expect(await lab.put(1, '/b', 401)).toBe(
    'EDQUOT /b: the quota of group lab is 1000 B of storage: 1000 B in use, 1 B requested',
  )
  expect(await lab.do(0, { type: 'copy', from: { path: '/a' }, to: { path: '/c' } })).toMatch(/^EDQUOT/)
  expect(await lab.do(0, { type: 'set', place: { path: '/a' }, sizeBytes: 601 })).toMatch(/^EDQUOT/)
  expect(lab.storedBytes).toBe(1_000)
  expect([await lab.do(0, remove('/a')), await lab.put(2, '/c', 600)]).toEqual(['ok', 'ok'])
})

test.each(seedsFrom(1, 2, 30))('concurrent writes fill a quota exactly: seed %i', async (seed) => {
  const lab = await new Lab(seed).start(3, 1_000)
  const write = (at: number): Promise<string> =>
    lab.write(at % 3, `/${at}`, 25).then(
      () => 'ok',
      (thrown) => asRoostError(thrown).code,
    )
  const codes = await lab.sim.runTask(() => Promise.all(Array.from({ length: 90 }, (_, at) => write(at))), 60_000)
  expect(codes.sort()).toEqual([...Array(50).fill('EDQUOT'), ...Array(40).fill('ok')])
})

test('data counts until its last snapshot or its volume is removed', async () => {
  const lab = await new Lab().start(2, 1_000)
  await lab.put(0, '/a', 600)
  await lab.do(0, { type: 'make-snapshot', name: 'monday' })
  expect(await lab.put(0, '/a', 600)).toMatch(/^EDQUOT/)
  expect(await lab.do(0, remove('/a'))).toBe('ok')
  expect(await lab.put(1, '/b', 600)).toMatch(/^EDQUOT/)
  await lab.do(0, { type: 'remove-snapshot', name: 'monday' })
  expect(await lab.put(1, '/b', 600)).toBe('ok')
  const { id } = await lab.sim.runTask(() => lab.session(1).known(), 10_000)
  await lab.do(1, { type: 'remove-volume', id })
  expect(await lab.put(0, '/a', 1_000)).toBe('ok')
})

test('existing data counts against a new quota, and can only shrink', async () => {
  const lab = await new Lab().start(2)
  await lab.put(0, '/a', 900)
  await lab.quotas.set({ group: 'lab' }, { storageBytes: 500 })
  expect(await lab.put(1, '/b', 1)).toMatch(/900 B in use/)
  expect(await lab.put(0, '/a', 700)).toBe('ok')
  expect(await lab.put(0, '/a', 800)).toMatch(/^EDQUOT/)
})

test('without the ledger, only growth under a quota fails, until a new ledger has counted the volumes', async () => {
  const lab = await new Lab().start(2, 1_000)
  for (const path of ['/a', '/b']) await lab.put(1, path, 400)
  lab.sim.crash(lab.ids[0]!)
  await lab.sim.run(15_000)
  const copy = (path: string): Promise<string> => lab.do(1, { type: 'copy', from: { path: '/a' }, to: { path } })
  expect(await lab.do(1, remove('/b'))).toBe('ok')
  expect(await lab.do(1, { type: 'set', place: { path: '/a' }, sizeBytes: 999 })).toMatch(/^QUOTA_UNAVAILABLE/)
  await lab.quotas.createLedger(lab.ids[1]!)
  expect([await copy('/b'), await copy('/c')]).toEqual(['ok', expect.stringMatching(/800 B in use/)])
})

/** Changes four volumes at once through partitions and crashes. */
async function simulate(seed: number): Promise<void> {
  const lab = await new Lab(seed).start(4, 2_000)
  const { sim, ids } = lab
  const { rng } = sim
  let peakBytes = 0
  sim.invariant(
    'never oversold',
    () => ((peakBytes = Math.max(peakBytes, lab.storedBytes)) > 2_000 ? `${peakBytes} bytes` : undefined),
    { everyMs: 100 },
  )
  const place = (): { path: string } => ({ path: `/${rng.below(3)}` })
  const change = (at: number): Promise<unknown> => {
    const commands: Command[] = [
      remove(place().path),
      remove(place().path),
      { type: 'rename', from: place(), to: place() },
      { type: 'copy', from: place(), to: place() },
      { type: rng.below(2) ? 'make-snapshot' : 'remove-snapshot', name: 'one' },
    ]
    const command = commands[rng.below(9)]
    return command ? lab.session(at).execute('done', command) : lab.write(at, place().path, 1 + rng.below(700))
  }
  for (let round = 0; round < 6; round++) {
    for (let burst = 0; burst < 12; burst++)
      sim.act(rng.below(12_000), () => {
        const at = rng.below(4)
        if (sim.isUp(ids[at]!)) for (let count = 0; count < 5; count++) change(at).catch(() => {})
      })
    await sim.run(4_000)
    const order = shuffle([...ids], rng)
    if (round % 3 === 2) {
      sim.crash(order[0]!)
      for (const disk of lab.machines[ids.indexOf(order[0]!)]!.groupDisks.values()) disk.crash(0)
    } else sim.network.partition([order.splice(0, 1 + rng.below(2)), order])
    await sim.run(8_000)
    sim.network.heal()
    for (const id of ids) if (!sim.isUp(id)) sim.restart(id)
  }
  await sim.run(70_000)
  sim.require('progress', peakBytes > 1_500, `only ${peakBytes} bytes were written`)
  const outcome = await lab.put(0, '/rest', 2_000 - lab.storedBytes)
  sim.require('no leak', outcome === 'ok', outcome)
}

test.each(seedsFrom(1, 2, 100))('storage is never oversold and never leaks: seed %i', SLOW, async (seed) => {
  await expect(simulate(seed)).resolves.toBeUndefined()
})

const { hold } = Allowance.prototype
const { total } = StorageBook.prototype

test.each<[string, () => unknown]>([
  [
    'the catalog forgets pending commands',
    () =>
      vi.spyOn(Allowance.prototype, 'hold').mockImplementation(function (this: Allowance, command, id) {
        const release = hold.call(this, command, id)
        if (typeof release === 'function') release()
        return release
      }),
  ],
  [
    'the ledger counts reported sizes instead of allowances',
    () =>
      vi.spyOn(StorageBook.prototype, 'total').mockImplementation(function (this: StorageBook, account) {
        return total.call(this, account, 'usedBytes')
      }),
  ],
])('detects the planted bug: %s', SLOW, async (_name, plant) => {
  plant()
  await expect(searchSeeds(simulate, { last: 20 })).rejects.toThrow('never oversold')
})

test('a machine that took over a catalog while its volume was being created knows the final policy', async () => {
  const lab = await new Lab().start(3, 1_000_000)
  const [creator, successor] = [lab.daemon(0), lab.daemon(1)]
  const volume = creator.volumes.of('new')
  const execute = volume.execute.bind(volume)
  vi.spyOn(volume, 'execute').mockImplementation(async (type, command) => {
    if (command.type === 'set-policy') {
      await creator.groups.client('volume', 'new', (reply) => reply).handOver(successor.self, { timeoutMs: 5_000 })
      await creator.sleep(2_000)
    }
    return execute(type, command)
  })
  const goal = { copiesCount: 3, quorumCount: 2 }
  const policy = { ...goal, goal, isQuorumAuto: true, where: 'true' }
  await lab.sim.runTask(() => creator.volumes.make('new', lab.member(0, 'new'), policy), 60_000)
  expect(successor.volumes.of('new').group?.role).toBe('leader')
  expect(await lab.sim.runTask(() => successor.volumes.of('new').known(), 60_000)).toMatchObject(policy)
})
