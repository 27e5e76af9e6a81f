import { execSync } from 'node:child_process'
import { globSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SnapshotRelay } from '../../../../aem/service/folders/index.ts'
import { recordBaseline } from '../../../../aem/execution/results/index.ts'
import { ROUNDS_MAX } from '../../../../aem/service/resume/copy-watch.ts'
import { savingJobOf } from '../../../../aem/service/resume/known-jobs.ts'
import { SavedFiles } from '../../../../aem/service/resume/saved-files.ts'
import { UnitDirectory } from '../../../../aem/execution/index.ts'
import { unitIdOf, type JobView, type UnitExit } from '../../../../aem/protocol/index.ts'
import { afterCopy, earlierFilesOf } from '../../../../aem/protocol/model/saved-files.ts'
import { checkpointed, savedStateOf, withKeepers } from '../../../../aem/protocol/model/checkpoint-events.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { failCalls } from '../../data/failing-disk.ts'
import { orderFor, quiet, temporaryDirectory } from '../../execution/fixture.ts'

const HOUR_MS = 3_600_000

// Pauses between retries take no real time, and advance the clock instead.
const clock = vi.hoisted(() => ({ nowMs: 0, onPause: (): void => {} }))
vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  async setTimeout(delayMs: number, value?: unknown) {
    // This one is a time limit.
    if (value !== undefined) return new Promise(() => {})
    clock.nowMs += delayMs
    clock.onPause()
  },
}))

/** Connects three nodes. A job runs on `a`, and `b`, the other replica of its log, is asleep. */
async function start(description = {}) {
  Object.assign(clock, { nowMs: 0, onPause() {} })
  const now = vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs)
  // The unit has no processes, so its files would count as open for some seconds.
  const wall = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + HOUR_MS)
  const stopping = new AbortController()
  onTestFinished(() => {
    stopping.abort()
    now.mockRestore()
    wall.mockRestore()
  })
  const template = orderFor('true')
  const { jobId } = template
  const grid = { away: new Set(['b']), leaving: new Set<string>(), removed: new Set<string>(), members: ['a', 'b'] }
  /** The disk space that `a` lends, and whether the job started before that limit. */
  const offer = { diskBytes: Infinity, isLowered: false }
  const disk = { jobsBytes: Infinity }
  const sent = { bytes: 0, isControllerAway: false }
  let job = { state: 'running', description, startedAtMs: 0, attempt: 0, lastNumber: 1 } as JobView
  const place = async (node: string) => {
    const attempt = job.attempt + 1
    const order = { ...template, attempt, unitId: unitIdOf(jobId, attempt, 0) }
    const directory = UnitDirectory.create(temporaryDirectory(), order)
    await recordBaseline(directory)
    job = { ...job, attempt, units: [{ index: 0, state: 'running', reason: '', node, unitId: order.unitId }] }
    return { order, directory, sh: (command: string) => execSync(command, { cwd: directory.work, encoding: 'utf8' }) }
  }
  const first = await place('a')
  const relays = new Map<string, SnapshotRelay>()
  const open = (self: string, root = temporaryDirectory()): SavedFiles => {
    const host = {
      runtime: { nowMs: 0, wallMs: 0 },
      self,
      log: quiet,
      lending: { limits: self === 'a' ? offer : {}, disk: self === 'a' ? {} : disk },
      nodes: {
        get: (id: string) => ({ state: grid.away.has(id) ? 'dead' : 'alive' }),
        watch: () => () => {},
      },
      groups: { recovery: { isGivenUp: (id: string) => grid.leaving.has(id) } },
      trust: { isNodeRemoved: (id: string) => grid.removed.has(id) },
    }
    // These names are no peer ids, so no chain may list them.
    const relay = new SnapshotRelay({ ...host, nodes: { get() {} } } as never)
    relays.set(self, relay)
    const ask = async (to: string, path: string, init?: RequestInit): Promise<Response> => {
      if (grid.away.has(to)) throw new RoostError('PEER_UNREACHABLE', `${to} is away`)
      const [peer, body] = [nodes[to as 'a'].keeper, JSON.parse((init!.body as string) ?? '{}')]
      const [, checkpoint, place] = /checkpoints\/(\d+)\/(\d+)$/.exec(path)?.map(Number) ?? []
      if (checkpoint) return Response.json({ snapshot: await peer.locate({ jobId, checkpoint, place: place! }, self) })
      if (path.endsWith('/folder')) return new Response(await peer.serve(jobId, body.saved, body, self))
      if (path === '/folders/read') {
        const data = await new Response(await relays.get(to)!.read(body)).bytes()
        sent.bytes += data.length
        return new Response(data)
      }
      await peer.take(jobId, body, self)
      return Response.json({})
    }
    return new SavedFiles(
      {
        root,
        host: host as never,
        launcher: {
          orderOf: (id) => (self === 'a' && id === first.order.unitId ? first.order : undefined),
          directoryOf: () => first.directory,
        },
        controllers: { ask },
        folders: { relay },
        view: () => (grid.members.includes(self) ? job : undefined),
        membersOf: () => grid.members,
        lookUp: async () => {
          if (sent.isControllerAway) throw new RoostError('PEER_UNREACHABLE', 'the controller is away')
          return { ...savingJobOf(job), leader: 'controller' }
        },
        check: undefined as never,
        bytesMax: 1e9,
        predatesDiskLimit: () => offer.isLowered,
      },
      stopping.signal,
    )
  }
  const [root, rootOfB] = [temporaryDirectory(), temporaryDirectory()]
  const nodes = { a: open('a', root), b: open('b', rootOfB), c: open('c') }
  return {
    ...{ grid, nodes, first, jobId, root, rootOfB, offer, disk, sent, open },
    release: (keepers: string[]) => (job = withKeepers(job, 1, keepers)),
    change: (changes: Partial<JobView>) => Object.assign(job, changes),
    /** Logs a copy that holds five hours of work. */
    async save(keepers = ['a']) {
      const checkpoint = (job.checkpoints?.lastNumber ?? 0) + 1
      const { snapshot, bytes } = await nodes.a.save(first.order.unitId, { checkpoint, place: 0, keepers })
      const copy = { checkpoint, unitsCount: 1, bytes, keepers, snapshots: [snapshot] }
      job = afterCopy(job, { type: 'checkpointed', number: 1, atMs: 5 * HOUR_MS, ...copy })
    },
    /** Logs a checkpoint, with its snapshot unless `isNamed` is false. */
    async checkpoint(keepers: string[], { isNamed = true } = {}) {
      const checkpoint = (job.checkpoints?.lastNumber ?? 0) + 1
      job = checkpointed(job, { type: 'checkpointing', number: 1, atMs: 0, checkpoint, reason: '' })
      const bytes = await nodes.a.checkpoints.pack(first, checkpoint)
      const snapshot = await nodes.a.checkpoints.give(first.order.unitId, { checkpoint, place: 0, keepers })
      const copy = { checkpoint, unitsCount: 1, bytes, keepers, ...(isNamed && { sandboxes: [snapshot] }) }
      job = checkpointed(job, { type: 'checkpointed', number: 1, atMs: 0, ...copy })
    },
    async restoreOn(node: keyof typeof nodes) {
      const next = await place(node)
      const order = { ...next.order, saved: savedStateOf(job, 0, [])! }
      await nodes[node].checkpoints.restore({ ...next, order }, undefined, stopping.signal)
      return next
    },
    async resumeOn(node: keyof typeof nodes) {
      const next = await place(node)
      await nodes[node].restore(next, earlierFilesOf(job, 0, node, grid.members)!, stopping.signal)
      return next
    },
  }
}

test.each([
  ['a replica', ['a', 'b']],
  ['a former replica', ['b']],
])('%s passes its copy to one that was asleep, from which the job resumes', async (_, members) => {
  const { grid, nodes, first, jobId, save, resumeOn, release } = await start()
  first.sh('echo good >state')
  await save()
  expect(nodes.a.keeper.watch.status().pendingCount).toBe(1)
  Object.assign(grid, { members, away: new Set() })
  await expect(nodes.a.keeper.copy({ jobId, checkpoint: 1, to: 'c' }, 'c')).rejects.toMatchObject({ code: 'DENIED' })
  expect(await nodes.b.keeper.copy({ jobId, checkpoint: 1 }, 'controller')).toBe('lacking')
  expect(await nodes.a.keeper.copy({ jobId, checkpoint: 1, to: 'b' }, 'controller')).toBe('stored')
  release(['a', 'b'])
  await nodes.a.keeper.watch.round()
  expect(nodes.a.keeper.watch.status()).toEqual({ pendingCount: 0, losses: [] })
  grid.away.add('a')
  await nodes.b.keeper.collectGarbage()
  expect((await resumeOn('c')).sh('cat state')).toBe('good\n')
})

test.each([
  ['an ended job from before the limit moves its files', { isLowered: true, hasEnded: true }],
  ['a running job gets no copy', { isLowered: true, hasEnded: false }],
  ['a later job gets no copy', { isLowered: false, hasEnded: true }],
])('above the lent disk space, %s', async (_, { isLowered, hasEnded }) => {
  const { grid, nodes, first, root, offer, save, resumeOn } = await start()
  grid.away.clear()
  first.sh('head -c 100000 /dev/urandom >state')
  if (hasEnded) vi.spyOn(first.directory, 'readExit').mockReturnValue({ kind: 'signalled', signal: 'TERM' })
  Object.assign(offer, { diskBytes: 50_000, isLowered })
  const saving = save(['b', 'a'])
  if (!isLowered || !hasEnded) return expect(saving).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(nodes.a.inTransit()).toHaveLength(1)
  await saving
  expect([readdirSync(root), nodes.a.inTransit()]).toEqual([[], []])
  expect((await resumeOn('c')).sh('cksum state')).toBe(first.sh('cksum state'))
})

test('a copy above the lent disk space fails if no other node takes it', async () => {
  const { first, root, offer, save } = await start()
  first.sh('head -c 100000 /dev/urandom >state')
  vi.spyOn(first.directory, 'readExit').mockReturnValue({ kind: 'signalled', signal: 'TERM' })
  Object.assign(offer, { diskBytes: 50_000, isLowered: true })
  await expect(save(['b', 'a'])).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  expect(readdirSync(root)).toEqual([])
})

test('a leaving node names a copy that no other node takes, until the job has ended', async () => {
  const { grid, nodes, jobId, save, change } = await start()
  await save()
  grid.leaving.add('a')
  for (let round = 0; round < ROUNDS_MAX; round++) await nodes.a.keeper.watch.round()
  expect(nodes.a.keeper.watch.status()).toEqual({ pendingCount: 0, losses: [expect.stringContaining(jobId)] })
  change({ state: 'cancelled' })
  expect(nodes.a.keeper.watch.status()).toEqual({ pendingCount: 0, losses: [] })
})

test('a replica takes a snapshot that is not logged only from the worker', async () => {
  const { nodes, jobId, first, save } = await start()
  await save()
  const offer = { unitId: first.order.unitId, checkpoint: 1, place: 0, bytes: 1, sha256: 'f'.repeat(64) }
  await expect(nodes.b.keeper.take(jobId, offer, 'c')).rejects.toMatchObject({ code: 'DENIED' })
})

test.each([
  ['waits for a keeper that is away for less time than the work took', 4, false, 'state\n'],
  ['starts over if its keeper is away for longer', 6, false, ''],
  ['does not wait for a keeper that was removed', 1, true, ''],
])('a unit %s', async (_, hours, isRemoved, files) => {
  const { grid, first, save, resumeOn } = await start()
  first.sh('echo good >state')
  await save()
  Object.assign(grid, { away: new Set(['a']), removed: new Set(isRemoved ? ['a'] : []) })
  clock.onPause = () => {
    if (clock.nowMs > hours * HOUR_MS) grid.away.clear()
  }
  expect((await resumeOn('b')).sh('ls')).toBe(files)
})

test.each<[UnitExit, 'a' | 'c', string, string]>([
  [{ kind: 'signalled', signal: 'KILL' }, 'c', 'next', 'good good good good'],
  [{ kind: 'vanished', reason: 'power cut' }, 'a', 'next', 'good good good good'],
  [{ kind: 'signalled', signal: 'TERM' }, 'c', 'n', 'good good good good'],
  [{ kind: 'signalled', signal: 'TERM' }, 'c', 'next', 'next good more new o next'],
  [{ kind: 'exited', code: 1 }, 'c', 'n', 'next good more new o n'],
])(
  'after %o, a unit on %s that last wrote "%s" finds the files of one moment: "%s"',
  async (exit, node, last, expected) => {
    const { grid, nodes, first, save, resumeOn, change, root } = await start()
    Object.assign(grid, { members: ['b'], away: new Set() })
    first.sh('for name in short full old log; do echo good >$name; done')
    await save(['b'])
    first.sh("echo next >full; echo more >>log; echo new >new; echo o >old; touch -d '1 minute ago' old")
    first.sh(`echo ${last} >t; mv t short`)
    await first.directory.writeExit(exit)
    await nodes.a.keeper.collectGarbage()
    change({ unsaved: { attempt: 1, units: [{ unitId: first.order.unitId, node: 'a' }], workMs: 0, isLost: false } })
    // A controller repeats the final copy after a failover.
    if (node === 'c') for (let count = 0; count < 2; count++) await save(['b'])
    expect((await resumeOn(node)).sh('echo $(cat *)')).toBe(`${expected}\n`)
    expect(readFileSync(first.directory.stream('stderr'), 'utf8').includes('short (')).toBe(expected.startsWith('good'))
    grid.members.push('a')
    change({ state: 'done' })
    await nodes.a.keeper.collectGarbage()
    expect(readdirSync(root)).toEqual([])
  },
)

test('a copy fails if a running unit holds back two in a row', async () => {
  const { first, save } = await start()
  first.sh('echo good >state; echo good >other')
  await save()
  const tear = (name: string): void => {
    first.sh(`echo torn >${name}`)
    vi.mocked(Date.now).mockReturnValue(statSync(`${first.directory.work}/${name}`).ctimeMs)
  }
  tear('state')
  await save()
  tear('other')
  await expect(save()).rejects.toThrow('still being written')
})

test('a killed unit fails its copy instead of joining its previous one to newer files of other units', async () => {
  const { first, save } = await start()
  Object.assign(first.order, { count: 2 })
  first.sh('echo good >state')
  await save()
  first.sh('echo torn >state')
  await first.directory.writeExit({ kind: 'signalled', signal: 'KILL' })
  await expect(save()).rejects.toThrow('1 file was still being written')
})

test('the wait for a copy is the run time that went into it, without queue time, up to 16 hours', () => {
  let job = { description: {}, submittedAtMs: 0, attempt: 1 } as JobView
  const hoursAfter = (atHours: number, snapshot: string, fields: Partial<JobView> = {}): number => {
    const copy = { checkpoint: 1, atMs: atHours * HOUR_MS, unitsCount: 1, bytes: 1, keepers: [], snapshots: [snapshot] }
    job = afterCopy({ ...job, ...fields }, { type: 'checkpointed', number: 1, ...copy })
    return earlierFilesOf(job, 0, 'a', [])!.workMs! / HOUR_MS
  }
  expect(hoursAfter(101, 'a', { startedAtMs: 100 * HOUR_MS })).toBe(1)
  expect(hoursAfter(102, 'a')).toBe(1)
  expect(hoursAfter(103, 'b')).toBe(3)
  expect(hoursAfter(150, 'c', { unsaved: { attempt: 1, units: [], workMs: HOUR_MS, isLost: true } })).toBe(4)
  expect(hoursAfter(201, 'd', { startedAtMs: 200 * HOUR_MS })).toBe(5)
  expect(hoursAfter(300, 'e')).toBe(16)
})

test('a copy that does not fit on the disk leaves the previous one, and the next succeeds', async () => {
  const { grid, first, save, resumeOn, change } = await start()
  grid.away.clear()
  first.sh('echo good >state')
  await save()
  first.sh('echo better >state')
  const fault = failCalls('writeFileSync', 'ENOSPC')
  await expect(save()).rejects.toMatchObject({ code: 'DISK_FULL' })
  fault.repair()
  const { attempt, units } = change({})
  expect((await resumeOn('c')).sh('cat state')).toBe('good\n')
  change({ attempt, units })
  await save()
  expect((await resumeOn('c')).sh('cat state')).toBe('better\n')
})

test('a unit whose previous sandbox cannot be copied resumes from the logged copy, and says so', async () => {
  const { first, save, resumeOn, change } = await start()
  first.sh('echo good >state')
  await save()
  first.sh('echo better >state')
  await first.directory.writeExit({ kind: 'exited', code: 1 })
  change({ unsaved: { attempt: 1, units: [{ unitId: first.order.unitId, node: 'a' }], workMs: 0, isLost: false } })
  failCalls('writeFileSync', 'ENOSPC', (path) => path.includes('/chunks/'))
  const next = await resumeOn('a')
  expect(next.sh('cat state')).toBe('good\n')
  expect(readFileSync(next.directory.stream('stderr'), 'utf8')).toContain('the last files of attempt 1 are missing')
})

test('a replica refuses files that are larger than announced or than its room, and takes a correct offer', async () => {
  const { grid, nodes, first } = await start()
  grid.away.clear()
  first.sh('head -c 100000 /dev/urandom >state')
  const take = nodes.b.keeper.take.bind(nodes.b.keeper)
  const save = () => nodes.a.save(first.order.unitId, { checkpoint: 1, place: 0, keepers: ['b'] })
  for (const bytes of [1, 2e9]) {
    vi.spyOn(nodes.b.keeper, 'take').mockImplementationOnce((id, saved, peer) => take(id, { ...saved, bytes }, peer))
    await expect(save()).rejects.toMatchObject({ code: bytes === 1 ? 'MESSAGE_TOO_LARGE' : 'DISK_FULL' })
  }
  await save()
})

/** Starts a job with checkpoints whose keepers lack its log. */
async function startCheckpointed() {
  const started = await start({ checkpoint: {} })
  Object.assign(started.grid, { members: ['a'], away: new Set() })
  started.first.sh('head -c 3000000 /dev/urandom >large; echo 1 >step')
  return started
}

test.each([true, false])('a second checkpoint moves only what changed (named in the log: %s)', async (isNamed) => {
  const { first, sent, checkpoint, restoreOn } = await startCheckpointed()
  await checkpoint(['b'], { isNamed })
  expect(sent.bytes).toBeGreaterThan(2_900_000)
  sent.bytes = 0
  first.sh('echo 2 >step')
  await checkpoint(['b'], { isNamed })
  expect(sent.bytes).toBeLessThan(10_000)
  expect((await restoreOn('c')).sh('cksum *')).toBe(first.sh('cksum *'))
})

test('a keeper refuses a checkpoint beyond the lent disk space, and counts unchanged files once', async () => {
  const { first, disk, checkpoint, restoreOn } = await startCheckpointed()
  disk.jobsBytes = 4_000_000
  await checkpoint(['b'])
  await checkpoint(['b'])
  first.sh('head -c 2000000 /dev/urandom >more')
  await expect(checkpoint(['b'])).rejects.toMatchObject({ code: 'DISK_FULL' })
  first.sh('rm more; echo 4 >step')
  await checkpoint(['b'])
  expect((await restoreOn('c')).sh('ls; cat step')).toBe('large\nstep\n4\n')
})

test('a damaged chunk of a checkpoint is fetched from another keeper', async () => {
  const { first, rootOfB, checkpoint, restoreOn } = await startCheckpointed()
  await checkpoint(['b', 'c'])
  const chunk = globSync(`${rootOfB}/*/files/chunks/?/*`).find((path) => statSync(path).size > 100_000)!
  writeFileSync(chunk, readFileSync(chunk).reverse())
  expect((await restoreOn('b')).sh('cksum *')).toBe(first.sh('cksum *'))
})

test.each([
  ['running', 0, 3],
  ['failed', 0, 3],
  ['failed', -8 * 24 * HOUR_MS, 0],
  ['done', 0, 0],
] as const)(
  'of a job that is %s since %i, a keeper retains %i checkpoints once it knows',
  async (state, endedAtMs, count) => {
    const { rootOfB, sent, open, change, checkpoint } = await startCheckpointed()
    for (let number = 1; number <= 4; number++) await checkpoint(['b'])
    change({ state, ...(state !== 'running' && { endedAtMs }) })
    const pinsCount = (): number => globSync(`${rootOfB}/*/files/uses/*.c*`).length
    const { keeper } = open('b', rootOfB)
    sent.isControllerAway = true
    await keeper.watch.round()
    await keeper.collectGarbage()
    expect(pinsCount()).toBe(4)
    sent.isControllerAway = false
    clock.nowMs += HOUR_MS
    await keeper.watch.round()
    expect(pinsCount()).toBe(count)
  },
)

test('a leaving keeper waits until the log has released it', async () => {
  const { grid, nodes, checkpoint, release } = await startCheckpointed()
  await checkpoint(['b', 'c'])
  grid.leaving.add('b')
  await nodes.b.keeper.watch.round()
  expect(nodes.b.keeper.watch.status().pendingCount).toBe(1)
  release(['c'])
  await nodes.b.keeper.watch.round()
  expect(nodes.b.keeper.watch.status()).toEqual({ pendingCount: 0, losses: [] })
})
