import { Abort, pick, sample, type PeerId } from '../../../overlay/env/index.ts'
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
} from '../../files/index.ts'
import { findNonlinearizable } from '../../history/index.ts'
import { AWAY_MS_MAX, FileFaults } from './file-faults.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import { FILE_ASSUMPTIONS } from '../assumptions.ts'
import type { Scenario, Sections, ScenarioContext } from '../scenario.ts'

/**
 * Users move to a new directory after this many cycles. Histories are checked per directory, and operations with
 * unknown outcomes make a long one slow to check.
 */
const CYCLES_A_DIRECTORY = 3
/** The longest pause between a user's operations. */
const BREAK_MS = 600
const FORMING_MS = 30_000
/** The timeout of one operation. */
const OPERATION_MS = 120_000
/** The deadline for restoring all replicas once all machines are up. */
const REPAIR_MS = 10 * 60_000
/** The deadline for restoring all replicas after a machine is lost, including its 15-minute grace period. */
const REPLACE_MS = 40 * 60_000
/** The simulated volume's settings. The quota barely fits one file of more than one object. */
const POLICY = { copiesCount: 3, quorumCount: 2, quotaBytes: 1_048_576 + 100 } as const
/** In a strict volume, one operation in this many uses a long-lived file handle. */
const HANDLE_EVERY = 4
/** Before trimming to one copy, one object in this many is corrupted on the faulty disk. */
const CORRUPT_EVERY = 2
/** The users' key, if the volume is encrypted. */
const KEY = new Uint8Array(32).fill(0xa5)
/** How often restarted daemons are given a user. */
const USER_START_MS = 1_000
/** The interval between garbage collections. */
const COLLECT_MS = 10_000
/** One collection in this many reclaims space at once, as a full store does. */
const RECLAIM_EVERY = 4
/**
 * The grace period of the final garbage collection. It must exceed the time that a new replica takes to reach the
 * catalog.
 */
const GRACE_MS = 60_000
/** The clock jump that simulates suspending all machines together. */
const SLEPT_MS = 2 * 86_400_000
/**
 * A forward jump for all wall clocks. It exceeds all earlier clock jumps, so that objects stamped by a fast clock no
 * longer count as recent.
 */
const LATER_MS = 60 * 86_400_000
/** How long to wait for the catalog's leader to recheck the volume, and for data retained for readers to expire. */
const CHECK_MS = 70 * 60_000
/** The length of the phase in which all clocks keep jumping, with a garbage collection every `AWAKE_COLLECT_MS`. */
const AWAKE_MS = 10_000
const AWAKE_COLLECT_MS = 500

export const files: Scenario = {
  name: 'files',
  summary: 'machines share files under crashes, partitions and disk faults; checks consistency and durability',
  nodes: { min: 5, max: 50, default: 6 },
  settings: { cycles: '12', faults: '0.5', latency: 'uniform:1-10', loss: '0.01' },
  assumptions: [
    ...FILE_ASSUMPTIONS,
    'Only one disk is ever damaged, and all machines are up again before repair is timed.',
  ],
  play: (context) => new FilesRun(context).play(),
}

class FilesRun {
  readonly #context: ScenarioContext
  readonly #grid: FilesGrid
  readonly #key: Uint8Array | undefined
  readonly #isStrict: boolean
  readonly #faults: FileFaults
  readonly #history: FileOperation[] = []
  /** The history of operations on long-lived file handles. */
  readonly #strictHistory: FileOperation[] = []
  #moment = 0
  /** The directory that all users work in, or empty while they are idle. */
  #directory = ''
  #isOver = false
  /** The contents of each snapshot when it was taken. */
  readonly #snapshots = new Map<string, string>()
  /** The daemons that already have a user. */
  readonly #used = new Set<FileDaemon>()

  constructor(context: ScenarioContext) {
    this.#context = context
    const { simulation, nodesCount } = context
    simulation.network.duplicateShare = 0.01
    // Half of all runs use an encrypted volume and, independently, half use a strict one.
    this.#key = context.samples.below(2) === 0 ? KEY : undefined
    this.#isStrict = context.samples.below(2) === 0
    this.#grid = new FilesGrid(simulation, nodesCount, { key: this.#key })
    this.#faults = new FileFaults(simulation, this.#grid)
  }

  async play(): Promise<Sections> {
    const { simulation, settings, progress } = this.#context
    const { rng } = simulation
    const directories = await this.#makeVolume(Math.ceil(settings.cycles! / CYCLES_A_DIRECTORY) + 1)
    this.#startUsers()
    const unlucky = this.#grid.ids[rng.below(this.#grid.ids.length)]!
    for (let cycle = 0; cycle < settings.cycles!; cycle++) {
      this.#directory = directories[Math.floor(cycle / CYCLES_A_DIRECTORY)]!
      this.#faults.inject(settings.faults ?? 0, unlucky)
      simulation.act(rng.below(CYCLE_MS), () => this.#attemptForgery())
      await simulation.run(CYCLE_MS)
    }
    this.#directory = ''
    this.#faults.end()
    await simulation.run(AWAY_MS_MAX)
    progress('all machines are up again')
    await this.#wantCopies(POLICY.copiesCount)
    const repairedMs = await this.#restore(REPAIR_MS)
    this.#directory = directories.at(-1)!
    await this.#sleepTogether()
    this.#isOver = true
    await simulation.run(OPERATION_MS)
    await this.#restore(REPAIR_MS)
    for (const isCutOff of [false, true]) await this.#reclaimDuringWrite(isCutOff)
    await this.#age()
    await this.#trim(unlucky, directories[0]!)
    await this.#collectAll()
    await this.#drain()
    const taken = await simulation.runTask(() => forgeFormer(this.#grid.daemons), REPLACE_MS)
    simulation.require('stores reject unauthorised writes', taken === undefined, taken ?? '')
    const drawn = sample(this.#grid.ids, 2, rng)
    // Losing an empty machine, such as the one just drained, would leave nothing to repair.
    const gone = [...drawn, ...this.#grid.ids].find((id) => this.#grid.hasReplica(id))
    const another = drawn.find((id) => id !== gone)
    this.#grid.crash(gone!)
    progress('one machine is permanently lost')
    const replacedMs = await this.#restore(REPLACE_MS)
    this.#grid.crash(another!)
    await this.#readAll(directories)
    this.#requireOrder('opening a file shows the last write', this.#history)
    this.#requireOrder('writes to a strict volume are visible at once', this.#strictHistory)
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

  #requireOrder(invariant: string, history: readonly FileOperation[]): void {
    const broken = findNonlinearizable(
      history.filter(({ isVoid }) => !isVoid),
      directoryModel,
    )
    this.#context.simulation.require(invariant, broken === undefined, broken ?? '')
  }

  async #makeVolume(count: number): Promise<readonly string[]> {
    const { simulation } = this.#context
    await simulation.run(5_000)
    const [maker] = this.#grid.daemons
    const directories = Array.from({ length: count }, (_, at) => `/${at}`)
    await simulation.runTask(async () => {
      const keyId = this.#key && cheapCipher.idOf(this.#key)
      const consistency = this.#isStrict ? 'strict' : 'close-to-open'
      await maker!.volumes.make(VOLUME, maker!.member, { ...POLICY, isShared: true, keyId, consistency })
      for (const path of directories) {
        await maker!.volume.execute('entry', { type: 'make-directory', place: { path }, mode: 0o777 })
      }
    }, FORMING_MS)
    return directories
  }

  /** Starts a user on every daemon, and keeps doing so for daemons that restart. */
  #startUsers(): void {
    if (this.#isOver) return
    this.#context.simulation.act(USER_START_MS, () => this.#startUsers())
    for (const daemon of this.#grid.daemons) {
      if (this.#used.has(daemon)) continue
      this.#used.add(daemon)
      // Both loops end when their daemon does.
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

  async #collect({ collector, reclaimer, runtime, sleep }: FileDaemon): Promise<void> {
    while (!this.#isOver) {
      await sleep(COLLECT_MS)
      await (runtime.rng.below(RECLAIM_EVERY) === 0 ? reclaimer.reclaim() : collector.collect())
    }
  }

  #userOf(daemon: FileDaemon): FileUser {
    const onWritten = (bytes: Uint8Array, outcome: 'acknowledged' | 'failed'): void => {
      if (this.#grid.leakedPlaintext(bytes))
        this.#grid.reportViolation(
          'stores never receive plaintext of an encrypted volume',
          'a store has a plaintext chunk',
        )
      if (outcome === 'acknowledged' && !this.#grid.reachedQuorum(bytes))
        this.#grid.reportViolation('acknowledged writes reach the write quorum', 'too few disks have the data')
    }
    const parts = { history: this.#history, rng: daemon.runtime.rng, moment: () => this.#moment++, onWritten }
    const isOwner = daemon.self === this.#grid.ids[0]
    return new FileUser({ ...parts, ...(isOwner && { snapshots: this.#snapshots }) }, daemon)
  }

  /** Makes a random node attempt unauthorised writes. */
  #attemptForgery(): void {
    const [thief, other, store] = sample(this.#grid.daemons, 3, this.#context.simulation.rng)
    if (store === undefined) return
    forge({ thief: thief!, other: other!, store }, this.#grid).then(
      (taken) => void (taken !== undefined && this.#grid.reportViolation('stores reject unauthorised writes', taken)),
      () => {},
    )
  }

  /**
   * Moves all clocks days ahead during ongoing writes, as if all machines had been suspended. Objects that were just
   * written then look like old garbage.
   */
  async #sleepTogether(): Promise<void> {
    const { simulation } = this.#context
    for (let passedMs = 0; passedMs < AWAKE_MS; passedMs += AWAKE_COLLECT_MS) {
      for (const id of this.#grid.ids) simulation.jumpWall(id, SLEPT_MS)
      simulation.act(0, () => {
        for (const { collector } of this.#grid.daemons) collector.collect().catch(() => {})
      })
      await simulation.run(AWAKE_COLLECT_MS)
    }
  }

  /**
   * Has all stores reclaim space between the upload of an object and its registration. A writer that was cut off from
   * the start may fail, but must not register what is gone.
   */
  async #reclaimDuringWrite(isCutOff: boolean): Promise<void> {
    const { simulation } = this.#context
    const { writer, volume, self } = this.#grid.daemons.at(-1)!
    const body = async function* (): AsyncGenerator<Uint8Array, void> {
      yield Uint8Array.of(0xff, Number(isCutOff))
    }
    const signal = new Abort()
    const upload = () => writer.upload(volume, body(), { path: '/stalled', isResumable: false, signal })
    const { sizeBytes: _sizeBytes, ...uploaded } = await simulation.runTask(upload, OPERATION_MS)
    if (isCutOff) simulation.network.partition([[self]])
    const stores = this.#grid.daemons.filter((daemon) => !isCutOff || daemon.self !== self)
    await simulation.runTask(() => Promise.all(stores.map(({ reclaimer }) => reclaimer.reclaim())), REPAIR_MS)
    simulation.network.heal()
    const register = (): Promise<string> =>
      volume.execute('staged', { type: 'stage', ...uploaded }).then(() => '', String)
    const failure = await simulation.runTask(register, REPAIR_MS)
    simulation.require('reclaiming space spares writes in progress', isCutOff || failure === '', failure)
    signal.abort()
  }

  /** Moves all clocks ahead by `LATER_MS`. */
  async #age(): Promise<void> {
    const { simulation } = this.#context
    for (const id of this.#grid.ids) simulation.jumpWall(id, LATER_MS)
    // Wait for the catalog's leader to recheck the volume.
    await simulation.run(CHECK_MS)
  }

  /** Trims unpinned objects to one copy, while many replicas on one disk have undetected corruption. */
  async #trim(unlucky: PeerId, pinned: string): Promise<void> {
    const { simulation } = this.#context
    const { volume } = this.#grid.daemons[0]!
    for (const name of NAMES) {
      const pin = { type: 'pin', place: { path: `${pinned}/${name}` }, forMs: REPAIR_MS } as const
      await simulation.runTask(() => volume.execute('entry', pin).catch(() => {}), OPERATION_MS)
    }
    this.#grid.machines.get(unlucky)!.disk.rot(simulation.rng, CORRUPT_EVERY)
    await this.#wantCopies(1)
    await this.#waitFor('surplus replicas are removed', () => this.#grid.surplus, REPAIR_MS)
  }

  /** Drains a machine that has the only replica of some objects, while the number of copies is raised again. */
  async #drain(): Promise<void> {
    const machine = this.#grid.machines.get(pick(this.#grid.ids, this.#context.simulation.rng)!)!
    machine.isLeaving = true
    await this.#wantCopies(POLICY.copiesCount)
    await this.#restore(REPAIR_MS)
    machine.isLeaving = false
  }

  /** Sets the volume's number of copies, as its owner. */
  async #wantCopies(copiesCount: number): Promise<void> {
    const { volume } = this.#grid.daemons[0]!
    const quorumCount = Math.min(copiesCount, POLICY.quorumCount)
    const policy = { type: 'set-policy', copiesCount, quorumCount } as const
    await this.#context.simulation.runTask(() => volume.execute('done', policy), OPERATION_MS)
  }

  /** Runs garbage collection and checks that it removes exactly the unreferenced objects. */
  async #collectAll(): Promise<void> {
    const { simulation } = this.#context
    const untilMs = simulation.nowMs + REPAIR_MS
    // Garbage collection waits while damaged replicas are being repaired.
    const isAwaited = (): boolean => this.#grid.orphan !== undefined && simulation.nowMs < untilMs
    // Run at least two passes, because only the second can remove anything, rightly or wrongly.
    for (let checksCount = 0; checksCount < 2 || isAwaited(); checksCount++) {
      await simulation.run(GRACE_MS)
      for (const { collector } of this.#grid.daemons)
        await simulation.runTask(() => collector.collect(GRACE_MS), OPERATION_MS)
    }
    const { orphan, disagreement } = this.#grid
    simulation.require('replicas are equal', disagreement === undefined, disagreement ?? '')
    simulation.require('unreferenced objects are collected', orphan === undefined, orphan ?? '')
  }

  /** Scrubs all stores and waits until every object is fully replicated. Returns the time taken. */
  #restore(boundMs: number): Promise<number> {
    for (const { store } of this.#grid.daemons) store.scrub()
    return this.#waitFor('lost replicas are repaired', () => this.#grid.underReplicated, boundMs)
  }

  /** Waits until a check reports no problem and returns the time taken. Fails the run after `boundMs`. */
  async #waitFor(invariant: string, findProblem: () => string | undefined, boundMs: number): Promise<number> {
    const { simulation } = this.#context
    const beganMs = simulation.nowMs
    for (let what = findProblem(); what !== undefined; what = findProblem()) {
      const tookMs = simulation.nowMs - beganMs
      simulation.require(invariant, tookMs < boundMs, `${what} after ${tookMs} ms`)
      await simulation.run(CYCLE_MS)
    }
    return simulation.nowMs - beganMs
  }

  async #readAll(directories: readonly string[]): Promise<void> {
    const { simulation } = this.#context
    const [reader] = this.#grid.daemons
    const user = this.#userOf(reader!)
    for (const directory of directories)
      for (const name of NAMES) {
        const read = (): Promise<FileOperation> => user.do(directory, { type: 'read', name })
        const { output } = await simulation.runTask(read, OPERATION_MS)
        simulation.require('written files stay readable', output !== undefined, `cannot read ${directory}/${name}`)
      }
    for (const [path, content] of this.#snapshots) {
      const found = await simulation.runTask(() => user.readAll(path), OPERATION_MS)
      simulation.require('snapshots never change', found === content, `${path} changed from ${content} to ${found}`)
    }
  }
}
