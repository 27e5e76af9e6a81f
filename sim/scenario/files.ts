import { pick, sample, type PeerId } from '../../overlay/env/index.ts'
import {
  cheapCipher,
  directoryModel,
  forge,
  forgeFormer,
  FilesGrid,
  FileUser,
  HandleUser,
  NAMES,
  VOLUME,
  type FileDaemon,
  type FileOperation,
} from '../files/index.ts'
import { findNonlinearizable } from '../history/index.ts'
import { AWAY_MS_MAX, FileFaults } from './file-faults.ts'
import { CYCLE_MS } from './cycles.ts'
import type { Scenario, Sections, Stage } from './scenario.ts'

/** So many cycles ask for one directory: a history is judged directory by directory, and what was never answered makes it slow to judge. */
const CYCLES_A_DIRECTORY = 3
/** What a user waits at most before the next operation. */
const BREAK_MS = 600
const FORMING_MS = 30_000
/** What one who asks is kept waiting for at most. */
const OPERATION_MS = 120_000
/** How soon all copies are there again when all machines are. */
const REPAIR_MS = 10 * 60_000
/** The same where one is not coming back: it is given 15 minutes. */
const REPLACE_MS = 40 * 60_000
/** With room for one file of more than one object, and hardly for that. */
const POLICY = { copiesCount: 3, quorumCount: 2, quotaBytes: 1_048_576 + 100 } as const
/** Of what is done in a strict volume, one thing in so many is done to a file that stays open. */
const HANDLE_EVERY = 4
/** Of one object in so many the copy on the bad disk is damaged when all but one are to go. */
const ROTTEN_EVERY = 2
/** Of users, where the volume is encrypted. */
const KEY = new Uint8Array(32).fill(0xa5)
/** How soon a daemon that has begun has a user. */
const EMPLOY_MS = 1_000
/** How often stores look for what nobody wants. */
const COLLECT_MS = 10_000
/** How long stores keep what nobody wants at the end of a run: not for hours, but longer than a copy that is being made takes to be named. */
const GRACE_MS = 60_000
/** How long machines sleep that are suspended together. */
const SLEPT_MS = 2 * 86_400_000
/** Longer than clocks have been ahead: what was put by one counts as young until then. */
const LATER_MS = 60 * 86_400_000
/** How long after a volume is well its keeper has looked at it again, and nothing is kept any more for who might still read what has gone. */
const LOOK_MS = 70 * 60_000
/** How long machines go on after they all slept for days, and how often they look for what nobody wants then. */
const AWAKE_MS = 10_000
const AWAKE_COLLECT_MS = 500

export const files: Scenario = {
  name: 'files',
  summary:
    'machines share files while all goes wrong that can: is what is read what was written, and is all of it there in the end',
  nodes: { min: 5, max: 50, default: 6 },
  settings: { cycles: '12', faults: '0.5', latency: 'uniform:1-10', loss: '0.01' },
  play: (stage) => new FilesStory(stage).play(),
}

class FilesStory {
  readonly #stage: Stage
  readonly #grid: FilesGrid
  readonly #key: Uint8Array | undefined
  readonly #isStrict: boolean
  readonly #faults: FileFaults
  readonly #history: FileOperation[] = []
  /** The same of files that stay open. */
  readonly #strictHistory: FileOperation[] = []
  #moment = 0
  /** In which directory all work now; none while nobody does. */
  #directory = ''
  #isOver = false
  /** What was read in snapshots when they were made. */
  readonly #snapshots = new Map<string, string>()
  /** Those who have a user. */
  readonly #used = new Set<FileDaemon>()

  constructor(stage: Stage) {
    this.#stage = stage
    const { simulation, nodesCount } = stage
    simulation.network.duplicateShare = 0.01
    // Half of all volumes are encrypted, and half are strict.
    this.#key = stage.samples.below(2) === 0 ? KEY : undefined
    this.#isStrict = stage.samples.below(2) === 0
    this.#grid = new FilesGrid(simulation, nodesCount, { key: this.#key })
    this.#faults = new FileFaults(simulation, this.#grid)
  }

  async play(): Promise<Sections> {
    const { simulation, settings, progress } = this.#stage
    const { rng } = simulation
    const directories = await this.#makeVolume(Math.ceil(settings.cycles! / CYCLES_A_DIRECTORY) + 1)
    this.#employ()
    const unlucky = this.#grid.ids[rng.below(this.#grid.ids.length)]!
    for (let cycle = 0; cycle < settings.cycles!; cycle++) {
      this.#directory = directories[Math.floor(cycle / CYCLES_A_DIRECTORY)]!
      this.#faults.strike(settings.faults ?? 0, unlucky)
      simulation.act(rng.below(CYCLE_MS), () => this.#steal())
      await simulation.run(CYCLE_MS)
    }
    this.#directory = ''
    this.#faults.end()
    await simulation.run(AWAY_MS_MAX)
    progress('all are back')
    await this.#wantCopies(POLICY.copiesCount)
    const repairedMs = await this.#restore(REPAIR_MS)
    this.#directory = directories.at(-1)!
    await this.#sleepTogether()
    this.#isOver = true
    await simulation.run(OPERATION_MS)
    await this.#restore(REPAIR_MS)
    await this.#age()
    await this.#trim(unlucky, directories[0]!)
    await this.#collectAll()
    await this.#drain()
    const taken = await simulation.converse(() => forgeFormer(this.#grid.daemons), REPLACE_MS)
    simulation.require('only who may puts objects', taken === undefined, taken ?? '')
    const [gone, another] = sample(this.#grid.ids, 2, rng)
    this.#grid.crash(gone!)
    progress('one is gone for good')
    const replacedMs = await this.#restore(REPLACE_MS)
    this.#grid.crash(another!)
    await this.#readAll(directories)
    this.#requireOrder('who opens a file reads what was written last', this.#history)
    this.#requireOrder('in a strict volume each write is seen at once', this.#strictHistory)
    return {
      files: {
        operations: this.#history.length,
        answered: this.#history.filter(({ output }) => output !== undefined).length,
        failed: this.#history.filter(({ isVoid }) => isVoid).length,
        snapshots: this.#history.filter(({ input, isVoid }) => input.type === 'snapshot' && !isVoid).length,
        strictOperations: this.#strictHistory.length,
        repairedMs,
        replacedMs,
        ...this.#grid.counts,
        ...this.#faults.counts,
      },
    }
  }

  #requireOrder(promise: string, history: readonly FileOperation[]): void {
    const broken = findNonlinearizable(
      history.filter(({ isVoid }) => !isVoid),
      directoryModel,
    )
    this.#stage.simulation.require(promise, broken === undefined, broken ?? '')
  }

  async #makeVolume(count: number): Promise<readonly string[]> {
    const { simulation } = this.#stage
    await simulation.run(5_000)
    const [maker] = this.#grid.daemons
    const directories = Array.from({ length: count }, (_, at) => `/${at}`)
    await simulation.converse(async () => {
      const keyId = this.#key && cheapCipher.idOf(this.#key)
      const consistency = this.#isStrict ? 'strict' : 'close-to-open'
      await maker!.volumes.make(VOLUME, maker!.member, { ...POLICY, keyId, consistency })
      for (const path of directories) {
        await maker!.volume.execute('entry', { type: 'make-directory', place: { path }, mode: 0o777 })
      }
    }, FORMING_MS)
    return directories
  }

  /** Gives each daemon a user, and soon also those that have begun since. */
  #employ(): void {
    if (this.#isOver) return
    this.#stage.simulation.act(EMPLOY_MS, () => this.#employ())
    for (const daemon of this.#grid.daemons) {
      if (this.#used.has(daemon)) continue
      this.#used.add(daemon)
      // A daemon that ends takes them along.
      this.#use(daemon).catch(() => {})
      this.#collect(daemon).catch(() => {})
    }
  }

  async #use(daemon: FileDaemon): Promise<void> {
    const user = this.#userOf(daemon)
    const { rng } = daemon.runtime
    const holder = new HandleUser({ history: this.#strictHistory, rng, moment: () => this.#moment++ }, daemon)
    while (!this.#isOver) {
      const next = this.#isStrict && rng.below(HANDLE_EVERY) === 0 ? holder : user
      if (this.#directory !== '') await next.act(this.#directory)
      await daemon.sleep(rng.below(BREAK_MS))
    }
  }

  async #collect({ collector, sleep }: FileDaemon): Promise<void> {
    while (!this.#isOver) {
      await sleep(COLLECT_MS)
      await collector.collect()
    }
  }

  #userOf(daemon: FileDaemon): FileUser {
    const onWritten = (bytes: Uint8Array, outcome: 'acknowledged' | 'failed'): void => {
      if (this.#grid.isBare(bytes)) this.#grid.blame('what is encrypted is in no store as it is', 'it is in one')
      if (outcome === 'acknowledged' && !this.#grid.wereTold(bytes))
        this.#grid.blame('what is acknowledged is on enough disks', 'it was on fewer')
    }
    const parts = { history: this.#history, rng: daemon.runtime.rng, moment: () => this.#moment++, onWritten }
    const isOwner = daemon.self === this.#grid.ids[0]
    return new FileUser({ ...parts, ...(isOwner && { snapshots: this.#snapshots }) }, daemon)
  }

  /** Somebody tries to put an object where he may not. */
  #steal(): void {
    const [thief, other, store] = sample(this.#grid.daemons, 3, this.#stage.simulation.rng)
    if (store === undefined) return
    forge({ thief: thief!, other: other!, store }, this.#grid).then(
      (taken) => void (taken !== undefined && this.#grid.blame('only who may puts objects', taken)),
      () => {},
    )
  }

  /**
   * In the middle of all that is done the clocks of all machines are days ahead, as when they were suspended together: what was put a moment ago looks as if nobody
   * had wanted it for long.
   */
  async #sleepTogether(): Promise<void> {
    const { simulation } = this.#stage
    for (let passedMs = 0; passedMs < AWAKE_MS; passedMs += AWAKE_COLLECT_MS) {
      for (const id of this.#grid.ids) simulation.jumpWall(id, SLEPT_MS)
      simulation.act(0, () => {
        for (const { collector } of this.#grid.daemons) collector.collect().catch(() => {})
      })
      await simulation.run(AWAKE_COLLECT_MS)
    }
  }

  /** Some days later, for all clocks. */
  async #age(): Promise<void> {
    const { simulation } = this.#stage
    for (const id of this.#grid.ids) simulation.jumpWall(id, LATER_MS)
    // Until its keeper has looked at the volume again.
    await simulation.run(LOOK_MS)
  }

  /** One copy of each object is to stay, but for those of files that are pinned; nobody knows yet that many on one disk are damaged. */
  async #trim(unlucky: PeerId, pinned: string): Promise<void> {
    const { simulation } = this.#stage
    const { volume } = this.#grid.daemons[0]!
    for (const name of NAMES) {
      const pin = { type: 'pin', place: { path: `${pinned}/${name}` }, forMs: REPAIR_MS } as const
      await simulation.converse(() => volume.execute('entry', pin).catch(() => {}), OPERATION_MS)
    }
    this.#grid.machines.get(unlucky)!.disk.rot(simulation.rng, ROTTEN_EVERY)
    await this.#wantCopies(1)
    await this.#waitFor('copies that are too many go', () => this.#grid.surplus, REPAIR_MS)
  }

  /** A machine leaves that has the only copies of some objects, while the volume gets its others back. */
  async #drain(): Promise<void> {
    const machine = this.#grid.machines.get(pick(this.#grid.ids, this.#stage.simulation.rng)!)!
    machine.isLeaving = true
    await this.#wantCopies(POLICY.copiesCount)
    await this.#restore(REPAIR_MS)
    machine.isLeaving = false
  }

  /** By who has made the volume. */
  async #wantCopies(copiesCount: number): Promise<void> {
    const { volume } = this.#grid.daemons[0]!
    const quorumCount = Math.min(copiesCount, POLICY.quorumCount)
    const policy = { type: 'set-policy', copiesCount, quorumCount } as const
    await this.#stage.simulation.converse(() => volume.execute('done', policy), OPERATION_MS)
  }

  /** What nobody wants goes, and nothing else. */
  async #collectAll(): Promise<void> {
    const { simulation } = this.#stage
    const untilMs = simulation.nowMs + REPAIR_MS
    // Nothing goes while damaged copies are still being mended.
    const isAwaited = (): boolean => this.#grid.orphan !== undefined && simulation.nowMs < untilMs
    // Twice at least: the second look is the first to remove, be it what it must not.
    for (let looksCount = 0; looksCount < 2 || isAwaited(); looksCount++) {
      await simulation.run(GRACE_MS)
      for (const { collector } of this.#grid.daemons)
        await simulation.converse(() => collector.collect(GRACE_MS), OPERATION_MS)
    }
    const { orphan, disagreement } = this.#grid
    simulation.require('replicas are equal', disagreement === undefined, disagreement ?? '')
    simulation.require('what nobody wants goes', orphan === undefined, orphan ?? '')
  }

  /** Waits until each object has its copies where the catalog says, and nothing else is kept; how long it took. */
  #restore(boundMs: number): Promise<number> {
    for (const { store } of this.#grid.daemons) store.scrub()
    return this.#waitFor('copies are made anew', () => this.#grid.lacking, boundMs)
  }

  /** Until nothing is amiss any more; how long it took. */
  async #waitFor(promise: string, amiss: () => string | undefined, boundMs: number): Promise<number> {
    const { simulation } = this.#stage
    const beganMs = simulation.nowMs
    for (let what = amiss(); what !== undefined; what = amiss()) {
      const tookMs = simulation.nowMs - beganMs
      simulation.require(promise, tookMs < boundMs, `${what} after ${tookMs} ms`)
      await simulation.run(CYCLE_MS)
    }
    return simulation.nowMs - beganMs
  }

  async #readAll(directories: readonly string[]): Promise<void> {
    const { simulation } = this.#stage
    const [reader] = this.#grid.daemons
    const user = this.#userOf(reader!)
    for (const directory of directories)
      for (const name of NAMES) {
        const read = (): Promise<FileOperation> => user.do(directory, { type: 'read', name })
        const { output } = await simulation.converse(read, OPERATION_MS)
        simulation.require('what was written can be read', output !== undefined, `${directory}/${name} cannot`)
      }
    for (const [path, content] of this.#snapshots) {
      const found = await simulation.converse(() => user.readAll(path), OPERATION_MS)
      simulation.require('a snapshot stays as it was', found === content, `${path} has ${found}, and had ${content}`)
    }
  }
}
