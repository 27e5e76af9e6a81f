import { describe, expect, test } from 'vitest'
import { PRIORITY_MAX } from '../../../../aem/protocol/jobspec/index.ts'
import {
  jobIdOf,
  jobWire,
  SUBMIT_ACTION,
  unitIdOf,
  type JobId,
  type JobReply,
  type JobRequest,
} from '../../../../aem/protocol/index.ts'
import type { CallEnv, PeerId, Plain } from '../../../../overlay/index.ts'
import { JobGrid, USER } from '../job-grid.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const LIAR = USER.replace('user', 'peer')
const WHOLE_NODE = { cores: 4, memoryBytes: 0 }
const TRUE_CLAIM = { owner: LIAR, priority: 0, waitedMs: 0 }
const FALSE_CLAIM = { owner: USER, priority: PRIORITY_MAX, waitedMs: 1_000 * HOUR_MS }

/** One simulated worker with 4 cores, and the nodes of a member who accepts every offer and never uses one. */
class Scene {
  readonly grid: JobGrid
  readonly worker: PeerId
  readonly #liars: CallEnv<JobRequest, JobReply>[] = []

  constructor({ liarsCount = 1, preemptingCount = 0 } = {}) {
    const sponsorOf = (node: PeerId): string => (node === this.worker ? USER : LIAR)
    this.grid = new JobGrid({ seed: 1, machineCount: 1, cores: 4, preemptingCount, sponsorOf })
    this.worker = this.grid.ids[0]!
    this.grid.machines.get(this.worker)!.diskFaultShare = 0
    for (let count = 0; count < liarsCount; count++)
      this.grid.sim.addNode({
        mount: (node) => this.#liars.push(node.serve(jobWire, { answer: () => ({ type: 'noted' }) })),
      })
  }

  id(turn: number): JobId {
    return jobIdOf([turn], this.#liars[0]!.crypto)
  }

  wait(turn: number, more: object = {}): JobRequest {
    return {
      type: 'wait',
      jobId: this.id(turn),
      ...WHOLE_NODE,
      claim: FALSE_CLAIM,
      forMs: HOUR_MS,
      chancePercent: 100,
      ...more,
    }
  }

  hold(turn: number, more: object = {}): JobRequest {
    const unitId = unitIdOf(this.id(turn), 1, 0)
    return { type: 'hold', unitId, ...WHOLE_NODE, claim: FALSE_CLAIM, holdMs: MINUTE_MS, ...more }
  }

  stop(turn: number): JobRequest {
    return { type: 'stop', unitId: unitIdOf(this.id(turn), 1, 0), reason: 'not needed' }
  }

  /** Returns the confirmation of a job that the liar has really signed. */
  confirm(): JobRequest {
    const { self: controller, crypto } = this.#liars[0]!
    const body = { controller, description: { run: 'exit 0 after 1', cores: 4 }, inputs: [] }
    const statement = this.grid.statement(SUBMIT_ACTION, body, LIAR)
    const unit = { jobId: jobIdOf(statement, crypto), attempt: 1, index: 0, peers: [this.worker] }
    const room = { ...WHOLE_NODE, claim: { ...FALSE_CLAIM, owner: LIAR, priority: 0 }, holdMs: MINUTE_MS }
    return { type: 'confirm', ...unit, controller, statement, room }
  }

  send(request: JobRequest, turn = 0): Promise<JobReply> {
    return this.grid.services.get(this.worker)!.answer(this.#liars[turn % this.#liars.length]!.self, request)
  }

  /** Sends requests for ever, from each of the liar's nodes in turn. */
  repeat(gapMs: number, requestsOf: (turn: number) => JobRequest[], turn = 1): void {
    for (const request of requestsOf(turn)) void this.send(request, turn)
    this.grid.sim.act(gapMs, () => this.repeat(gapMs, requestsOf, turn + 1))
  }

  /** Submits an honest job, and lets it reach the worker. */
  async submit(description: Plain): Promise<JobId> {
    const id = this.grid.submit(this.worker, description)
    await this.grid.sim.run(2_000)
    return id
  }

  async stateAfter(delayMs: number, id: JobId): Promise<string | undefined> {
    await this.grid.sim.run(delayMs)
    return this.grid.view(id)?.state
  }
}

async function start(options?: ConstructorParameters<typeof Scene>[0]): Promise<Scene> {
  const scene = new Scene(options)
  await scene.grid.sim.run(100)
  return scene
}

type Lie = (scene: Scene, turn: number) => JobRequest[]
const SLOW_GANG = { notBeforeInMs: MINUTE_MS, claim: { ...FALSE_CLAIM, gangSinceMs: 0 } }
const leave = (scene: Scene, turn: number): JobRequest => ({ type: 'leave', jobId: scene.id(turn) })
const nextHour = ({ grid }: Scene): object => {
  const fromMs = Math.ceil(grid.wallMs / 1_000) * 1_000 + 10_000
  return { reserved: { fromMs, untilMs: fromMs + HOUR_MS } }
}

describe('an honest job runs although a member', () => {
  test.each<[string, number, number, Lie]>([
    ['leaves and re-enters the queue', 20_000, 3, (scene) => [leave(scene, 0), scene.wait(0)]],
    ['queues new job ids', 20_000, 3, (scene, turn) => [scene.wait(turn)]],
    ['replaces its entry every second', 1_000, 3, (scene, turn) => [scene.wait(turn), leave(scene, turn - 1)]],
    ['blocks a single core', 20_000, 3, (scene, turn) => [scene.wait(turn, { cores: 1 })]],
    ['renews a hold', 20_000, 3, (scene) => [scene.hold(0)]],
    ['replaces its hold every second', 1_000, 3, (scene, turn) => [scene.stop(turn - 1), scene.hold(turn)]],
    ['renews the hold of a reservation', 20_000, 3, (scene) => [scene.hold(0, nextHour(scene))]],
    ['keeps postponing a gang', 20_000, 70, (scene) => [scene.wait(0, SLOW_GANG)]],
    ['keeps replacing a gang', 20_000, 70, (scene, turn) => [scene.wait(turn, SLOW_GANG), leave(scene, turn - 1)]],
    ['confirms units and never starts them', 20_000, 70, (scene) => [scene.confirm()]],
  ])('%s', async (_name, gapMs, minutes, lie) => {
    const scene = await start()
    scene.repeat(gapMs, (turn) => lie(scene, turn))
    const id = await scene.submit({ run: 'exit 0 after 1000', cores: 4 })
    expect(await scene.stateAfter(30_000, id)).toBe('queued')
    expect(await scene.stateAfter(minutes * MINUTE_MS, id)).toBe('done')
  })

  test('takes turns among 30 nodes', async () => {
    const scene = await start({ liarsCount: 30 })
    scene.repeat(20_000, (turn) => [scene.wait(turn, { forMs: 25_000 })])
    const id = await scene.submit({ run: 'exit 0 after 1000', cores: 4 })
    expect(await scene.stateAfter(3 * MINUTE_MS, id)).toBe('done')
  })
})

test('a persistent liar takes under 15% of a busy node', async () => {
  const scene = await start()
  scene.repeat(20_000, (turn) => [scene.wait(turn, { forMs: MINUTE_MS })])
  for (let count = 0; count < 60; count++) await scene.submit({ run: 'exit 0 after 120000', cores: 4 })
  let idleCount = 0
  for (let sample = 0; sample < 600; sample++) {
    await scene.grid.sim.run(6_000)
    if (scene.grid.machines.get(scene.worker)!.running.length === 0) idleCount++
  }
  expect(idleCount / 600).toBeLessThan(0.15)
})

/** Returns a scene in which one core is busy for days, and an honest job waits for all four. */
async function draining(): Promise<Scene> {
  const scene = await start()
  await scene.submit({ run: `exit 0 after ${200 * HOUR_MS}`, limits: { time: '300h' } })
  await scene.submit({ run: 'exit 0 after 1000', cores: 4 })
  return scene
}

test('a false queue entry or hold cannot be exchanged for a true one', async () => {
  const scene = await draining()
  const honestly = { cores: 1, claim: { ...TRUE_CLAIM, priority: -1 } }
  await scene.send(scene.wait(1, { cores: 1 }))
  expect(await scene.send(scene.hold(1, honestly))).toMatchObject({ type: 'refused' })
  expect(await scene.send(scene.hold(2, { cores: 1 }))).toMatchObject({ type: 'held' })
  expect(await scene.send(scene.hold(2, honestly))).toMatchObject({ type: 'refused' })
})

test('a large job keeps its place for hours, even against a false age', async () => {
  const scene = await draining()
  const claim = { ...FALSE_CLAIM, priority: 0 }
  await scene.send(scene.wait(1, { cores: 1, claim: { ...claim, waitedMs: 0 }, forMs: 4 * HOUR_MS }))
  await scene.grid.sim.run(3 * HOUR_MS)
  expect(await scene.send(scene.hold(2, { cores: 1, claim }))).toMatchObject({ type: 'refused' })
})

test('a gang with a false age passes a gang that has waited for a day only once', async () => {
  const scene = await start()
  const { grid, worker } = scene
  const service = grid.services.get(worker)!
  await scene.submit({ run: `exit 0 after ${200 * HOUR_MS}`, limits: { time: '300h' } })
  const senior = scene.wait(0, { claim: { ...TRUE_CLAIM, gangSinceMs: Math.floor(grid.wallMs) }, forMs: 24 * HOUR_MS })
  for (const hours of [13, 12]) {
    await service.answer(worker, senior)
    await grid.sim.run(hours * HOUR_MS)
  }
  const old = { cores: 1, claim: { ...TRUE_CLAIM, gangSinceMs: 0 } }
  expect(await scene.send(scene.hold(1, old))).toMatchObject({ type: 'held' })
  expect(await scene.send(scene.hold(2, old))).toMatchObject({ type: 'refused' })
  expect(await scene.send(scene.wait(3, old))).toMatchObject({ type: 'refused' })
})

test('a false priority preempts only a few times', async () => {
  const scene = await start({ preemptingCount: 1 })
  await scene.submit({ run: `exit 0 after ${10 * HOUR_MS}`, cores: 4 })
  scene.repeat(2 * MINUTE_MS, (turn) => [scene.wait(turn, { forMs: 1_000 })])
  await scene.grid.sim.run(HOUR_MS)
  expect(scene.grid.machines.get(scene.worker)!.started).toHaveLength(4)
})

test.each(['stop', 'hold', 'confirm'] as const)("another member's %s does not release a hold", async (type) => {
  const scene = await start()
  const service = scene.grid.services.get(scene.worker)!
  const room = { ...WHOLE_NODE, claim: FALSE_CLAIM, holdMs: 1 }
  const confirm = { ...scene.confirm(), jobId: scene.id(0), room } as JobRequest
  expect(await scene.send(scene.hold(0))).toEqual({ type: 'held' })
  const request = { stop: scene.stop(0), hold: scene.hold(0, room), confirm }[type]
  await Promise.allSettled([service.answer(scene.worker, request)])
  await scene.grid.sim.run(100)
  expect(await scene.send(scene.hold(1))).toMatchObject({ type: 'refused' })
  await scene.send(scene.stop(0))
  expect(await scene.send(scene.hold(1))).toEqual({ type: 'held' })
})

test('a controller cannot give a checkpoint to a job that was signed without them', async () => {
  const scene = await start()
  const saved = { checkpoint: 1, keepers: [scene.worker] }
  await expect(scene.send({ ...scene.confirm(), saved } as JobRequest)).rejects.toThrow('does not use checkpoints')
})
