import {
  JobService,
  jobWire,
  SUBMIT_ACTION,
  type CheckStatement,
  type JobEvent,
  type JobId,
  type UnitExit,
  type UnitId,
} from '../../aem/protocol/index.ts'
import type { Discovery } from '../../overlay/discovery/index.ts'
import { seededRng, type PeerId, type Plain } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import type { NodeHost, Simulation } from '../engine/index.ts'
import { Machine } from './machine.ts'
import type { JobsGrid } from './promises.ts'

/** What a node that runs jobs is made of: its part in the overlay, and what it has to promise. */
export interface JobNodeParts {
  readonly discovery: Discovery
  readonly cores: number
}

/** From when to when a job ran at last. */
export interface Running {
  readonly startMs: number
  readonly endMs: number
}

/**
 * The job side of a simulated grid: every node runs the service that a daemon runs, finds others over the overlay, and has a machine whose
 * disk and processes outlive it. Each node keeps the jobs that were submitted to it.
 */
export class JobNodes implements JobsGrid {
  readonly machines = new Map<PeerId, Machine>()
  readonly services = new Map<PeerId, JobService>()
  readonly acknowledged = new Map<JobId, PeerId>()
  readonly keys = new Map<JobId, string>()
  readonly feeds = new Map<JobId, readonly JobEvent[]>()
  readonly #simulation: Simulation
  /** What processes would tell a daemon that stands still. */
  readonly #untold = new Map<PeerId, (() => void)[]>()
  #nonce = 0

  constructor(simulation: Simulation) {
    this.#simulation = simulation
  }

  /** At each start of a node. */
  mount(host: NodeHost, { discovery, cores }: JobNodeParts): void {
    const { self } = host
    const machine = this.#machineOf(self, cores)
    const env = host.serve(jobWire, { answer: (from, request) => service.answer(from, request) })
    const onExit = (unitId: UnitId, exit: UnitExit): void => {
      const tell = (): void => service.unitExited(unitId, exit)
      const untold = this.#untold.get(self)
      if (untold === undefined) tell()
      else untold.push(tell)
    }
    const parts = machine.begin(env, onExit, (id) => (this.services.has(id) ? this.machines.get(id) : undefined))
    const service = new JobService({
      ...parts,
      nodes: discovery,
      check: believe,
      capacity: { cores, memoryBytes: MEMORY_BYTES },
    })
    this.services.set(self, service)
    discovery.offer('aem', () => service.attributes())
    void service.start(env)
  }

  /** The daemon is gone, and with the power its processes are too. The node itself crashes elsewhere. */
  crash(id: PeerId, { withPower }: { readonly withPower: boolean }): void {
    this.services.delete(id)
    this.#untold.delete(id)
    if (withPower) this.machines.get(id)!.loseProcesses()
  }

  /** The daemon stands still for a while, and goes on as if nothing had been. */
  pause(id: PeerId, forMs: number): void {
    if (this.#untold.has(id)) return
    const untold: (() => void)[] = []
    this.#untold.set(id, untold)
    this.#simulation.pause(id, 'held')
    this.#simulation.act(forMs, () => {
      if (this.#untold.get(id) !== untold) return
      this.#untold.delete(id)
      this.#simulation.resume(id)
      for (const tell of untold) tell()
    })
  }

  /** A user submits at a node, and again under the same key until it is acknowledged. */
  submit(at: PeerId, description: Plain, { user, key }: { readonly user: string; readonly key: string }): void {
    const body = { controller: at, description, inputs: [], key }
    const statement = { action: SUBMIT_ACTION, body, signer: user, nonce: this.#nonce++ }
    let isTaken = false
    const ask = (): void => {
      if (isTaken) return
      this.#simulation.act(ASK_AGAIN_MS, ask)
      this.services
        .get(at)
        ?.submit(statement)
        .then(
          ({ id }) => {
            isTaken = true
            this.acknowledged.set(id, at)
            this.keys.set(id, key)
          },
          () => undefined,
        )
    }
    ask()
  }

  /** Nobody stands in for another. */
  holdersOf(home: PeerId): readonly PeerId[] {
    return [home]
  }

  logOf(jobId: JobId): readonly JobEvent[] | undefined {
    // A job runs also where its node crashed before the user had an answer.
    const home = this.machines.get(this.acknowledged.get(jobId) ?? '')
    return (home ?? [...this.machines.values()].find(({ jobLogs }) => jobLogs.has(jobId)))?.jobLogs.get(jobId)
  }

  /** Jobs that have begun at all, those that run now, and the cores that their units take. */
  census(): { readonly begun: number; readonly running: number; readonly busyCores: number } {
    const begun = new Set<JobId>()
    const running = new Set<JobId>()
    let busyCores = 0
    for (const { started } of this.machines.values())
      for (const { order, exit } of started) {
        begun.add(order.jobId)
        if (exit !== undefined) continue
        running.add(order.jobId)
        busyCores += order.cores
      }
    return { begun: begun.size, running: running.size, busyCores }
  }

  /** When the units of each job's last attempt ran, by its key. */
  runnings(): ReadonlyMap<string, Running> {
    const runnings = new Map<string, Running & { readonly attempt: number }>()
    for (const { started } of this.machines.values())
      for (const { order, beganMs, endedMs } of started) {
        const key = this.keys.get(order.jobId)!
        const { attempt } = order
        const known = runnings.get(key)
        if (known !== undefined && known.attempt > attempt) continue
        const before = known?.attempt === attempt ? known : { startMs: Infinity, endMs: 0 }
        const [startMs, endMs] = [Math.min(before.startMs, beganMs), Math.max(before.endMs, endedMs)]
        runnings.set(key, { attempt, startMs, endMs })
      }
    return runnings
  }

  #machineOf(id: PeerId, cores: number): Machine {
    const known = this.machines.get(id)
    if (known !== undefined) return known
    const machine = new Machine(this.#simulation, cores, seededRng(this.#simulation.seed + this.machines.size), {})
    machine.diskFaultShare = 0
    this.machines.set(id, machine)
    return machine
  }
}

/** Cores are what is scarce. */
const MEMORY_BYTES = 2 ** 40
/** How long a user waits for an answer. */
const ASK_AGAIN_MS = 10_000

/** Statements are as their users wrote them: who may do what is looked into elsewhere. */
const believe: CheckStatement = (statement, action) => {
  const { action: meant, body, signer } = statement as { action: string; body: Plain; signer: string }
  if (meant !== action) throw new RoostError('DENIED', 'signed for something else')
  return { owner: signer, body }
}
