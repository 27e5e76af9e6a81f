import { JOB_PLUGIN_ATTRIBUTES, type WorkerPorts } from '../../../aem/protocol/index.ts'
import type { Attributes } from '../../../overlay/attributes/index.ts'
import { availabilityAttributes, type Availability, type Nodes } from '../../../overlay/discovery/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import type { ReplicaEvent } from '../../../overlay/replica/index.ts'
import { FREE_SPACE_ATTRIBUTE } from '../../../xfs/protocol/index.ts'
import type { NodeHost, Simulation } from '../../engine/index.ts'
import { FilesGrid, type NodeServices } from '../../files/index.ts'
import { JobNodes, type MachineBugs } from '../../jobs/index.ts'
import { Oracle } from '../../oracle/index.ts'
import type { Absence, Calendar, LabMachine, Outage, Period } from './calendar.ts'
import { LearnedAvailability } from './learned-availability.ts'

/** The daemon's limits for handing over votes, moving jobs and announcing a departure (node/daemon/presence). */
const HAND_OVER_MS = 3_000
const VACATE_MS = 11_000
const ANNOUNCE_MS = 500
const POLL_MS = 100
/** NetworkManager takes the network down this soon after the signal that announces a suspend. */
const NETWORK_CUT_MS = 50
/** How often a machine that is up records its uptime. */
const LEARN_MS = 5_000
/** TCP retransmits what was sent during a shorter silence. A shorter sleep only delays messages, and no outage is shorter. */
const CONNECTION_MS = 12_000

export interface LabOptions {
  /** Selects the rules to compare with: fixed votes and write quorums, leases that kill, and no `resume` or look-ahead. */
  readonly isOldPolicy?: boolean
  /** Replaces only the voting rule, with fixed majorities. */
  readonly hasFixedVotes?: boolean
  /** Whether the volume allows offline work. The calendar must then have no chores. */
  readonly allowsOffline?: boolean
  readonly bugs?: MachineBugs
}

/** A period in which a machine ran no processes, or was shutting down. */
export interface Downtime extends Period {
  readonly kind: 'sleep' | 'shutdown'
}

/** A machine of the calendar during a run. */
export interface Host extends LabMachine {
  readonly id: PeerId
  readonly availability: LearnedAvailability
  /** What its daemon concluded at its first start. */
  readonly firstKind: Availability['kind']
  readonly downtimes: Downtime[]
  /** The start of its current uptime, or Infinity from the moment that it begins to leave. */
  upSinceMs: number
  /** The end of the last outage that cut it off, or Infinity during one. */
  connectedSinceMs: number
}

/** Machines that run jobs and store files in one daemon, and come and go as a calendar says. */
export class LabGrid {
  readonly simulation: Simulation
  readonly isOldPolicy: boolean
  readonly hasFixedVotes: boolean
  readonly jobs: JobNodes
  readonly files: FilesGrid
  readonly hosts: readonly Host[]
  /** Whether there has been no outage and no sudden departure yet. */
  isOrderly = true
  /** When a machine last came back, or an outage last ended. */
  returnedMs = -Infinity
  readonly #calendar: Calendar
  readonly #oracle: Oracle
  readonly #availabilities: readonly LearnedAvailability[]
  readonly #warnings = new Map<PeerId, Absence['kind']>()

  constructor(
    simulation: Simulation,
    calendar: Calendar,
    { isOldPolicy = false, hasFixedVotes = false, bugs }: LabOptions,
  ) {
    const { machines, speedup } = calendar
    this.simulation = simulation
    this.isOldPolicy = isOldPolicy
    this.hasFixedVotes = hasFixedVotes
    this.#calendar = calendar
    this.#availabilities = machines.map((machine) => new LearnedAvailability(machine, () => speedup * simulation.nowMs))
    this.#oracle = new Oracle(simulation, machines.length)
    this.jobs = new JobNodes(simulation, bugs)
    this.files = new FilesGrid(simulation, machines.length, {
      mountServices: (node, onGroupEvent) => this.#mount(node, onGroupEvent),
    })
    const since = { upSinceMs: -Infinity, connectedSinceMs: -Infinity }
    this.hosts = machines.map((machine, index) => {
      const availability = this.#availabilities[index]!
      const id = simulation.ids[index]!
      return { ...machine, ...since, id, availability, firstKind: availability.current.kind, downtimes: [] }
    })
    simulation.act(LEARN_MS, () => this.#learn())
  }

  /** Plays the absences and outages from now on. Resolves when all machines are back. */
  async followCalendar(): Promise<void> {
    const startMs = this.simulation.nowMs
    const waitUntil = (atMs: number): Promise<void> => this.sleep(Math.max(0, startMs + atMs - this.simulation.nowMs))
    const absences = this.hosts.map(async (host) => {
      for (const absence of host.absences) {
        await waitUntil(absence.fromMs)
        await this.#stayAway(host, absence, startMs + absence.untilMs)
      }
    })
    const playOutages = async (): Promise<void> => {
      for (const outage of this.#calendar.outages) {
        await waitUntil(outage.fromMs)
        await this.#cutOff(outage)
      }
    }
    await Promise.all([...absences, playOutages()])
  }

  /** Waits for virtual time, independently of any machine. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.simulation.act(delayMs, resolve))
  }

  async #cutOff({ machines, fromMs, untilMs }: Outage): Promise<void> {
    const side = machines.map((index) => this.hosts[index]!)
    this.isOrderly = false
    for (const host of side) host.connectedSinceMs = Infinity
    this.simulation.network.partition([side.map(({ id }) => id)])
    await this.sleep(Math.max(CONNECTION_MS, untilMs - fromMs))
    this.simulation.network.heal()
    this.returnedMs = this.simulation.nowMs
    for (const host of side) host.connectedSinceMs = this.simulation.nowMs
  }

  async #stayAway(host: Host, { kind, isClean, keepsNetwork }: Absence, untilMs: number): Promise<void> {
    const { id, availability, downtimes } = host
    const warnedMs = this.simulation.nowMs
    const losesNetwork = kind === 'sleep' && !keepsNetwork
    host.upSinceMs = Infinity
    this.isOrderly &&= isClean && !losesNetwork
    if (isClean && !this.isOldPolicy) {
      if (kind === 'sleep') availability.noteSuspend()
      const prepared = this.#prepare(host, kind)
      await (losesNetwork ? this.sleep(NETWORK_CUT_MS) : prepared)
    }
    availability.noteUptime()
    const { nowMs } = this.simulation
    const awayMs = Math.max(POLL_MS, untilMs - nowMs)
    if (kind !== 'daemon')
      downtimes.push({ kind, fromMs: kind === 'sleep' ? nowMs : warnedMs, untilMs: nowMs + awayMs })
    if (kind === 'sleep') this.jobs.pause(id, awayMs, { isAsleep: true, losesMessages: awayMs >= CONNECTION_MS })
    else {
      this.files.crash(id)
      this.jobs.crash(id, { withPower: kind === 'shutdown' })
    }
    await this.sleep(awayMs + 1)
    this.#warnings.delete(id)
    if (kind === 'sleep') availability.noteSuspend()
    availability.noteDowntime()
    this.#advertise(id)
    if (kind === 'sleep') this.jobs.groupsAt(id)!.takeBack()
    else this.files.restart(id)
    host.upSinceMs = this.returnedMs = this.simulation.nowMs
    await this.sleep(ANNOUNCE_MS)
  }

  /** Takes the steps of the daemon's `Departure`. */
  async #prepare({ id, setting }: Host, kind: Absence['kind']): Promise<void> {
    this.#warnings.set(id, kind)
    this.#advertise(id)
    await Promise.all([
      this.jobs.groupsAt(id)!.handOver(HAND_OVER_MS, kind === 'sleep' && !setting ? 'yield' : 'stop'),
      kind === 'shutdown' && this.#vacate(id),
      kind !== 'daemon' && this.sleep(ANNOUNCE_MS),
    ])
  }

  async #vacate(id: PeerId): Promise<void> {
    const agent = this.jobs.services.get(id)!
    const untilMs = this.simulation.nowMs + VACATE_MS
    await agent.reclaim()
    while (agent.unevacuatedCount() > 0 && this.simulation.nowMs < untilMs) await this.sleep(POLL_MS)
  }

  #learn(): void {
    this.simulation.act(LEARN_MS, () => this.#learn())
    for (const { id, availability, upSinceMs } of this.hosts) {
      if (upSinceMs === Infinity) continue
      availability.noteUptime()
      this.#advertise(id)
    }
  }

  #advertise(id: PeerId): void {
    this.#oracle.advertise(id, this.#attributesOf(id))
  }

  #attributesOf(id: PeerId): Attributes {
    const index = this.simulation.indexOf(id)
    const availability = this.#availabilities[index]!.current
    const warning = this.#warnings.get(id)
    const isGoingAway = warning === 'sleep' || (warning === 'shutdown' && availability.kind !== 'always')
    return {
      Cores: this.#calendar.machines[index]!.cores,
      Dynamic: [FREE_SPACE_ATTRIBUTE],
      ...JOB_PLUGIN_ATTRIBUTES,
      ...(!this.isOldPolicy && availabilityAttributes(availability, isGoingAway)),
    }
  }

  #mount(node: NodeHost, onGroupEvent: (event: ReplicaEvent) => void): NodeServices {
    const { cores } = this.#calendar.machines[this.simulation.indexOf(node.self)]!
    const nodes = this.#oracle.mount(node, this.#attributesOf(node.self))
    const policy = this.isOldPolicy
      ? { options: { frozenMsMax: 0, looksAhead: false } }
      : { allNodes: () => nodes.list(), terms: this.#termsOf(node.self), hasFixedVotes: this.hasFixedVotes }
    // The oracle does not explain its searches, which volumes do not need.
    return { nodes: nodes as Nodes, ...this.jobs.mount(node, { nodes, cores, onGroupEvent, ...policy }) }
  }

  /** Returns terms under which a machine takes no jobs before it sleeps, and sends them away before it shuts down. */
  #termsOf(id: PeerId): Pick<WorkerPorts, 'lending' | 'maintenance'> {
    const isAboutTo = (kind: Absence['kind']): boolean => this.#warnings.get(id) === kind
    const reason = 'going away'
    return {
      maintenance: () => (isAboutTo('sleep') || isAboutTo('shutdown') ? [{ fromMs: 0, reason }] : []),
      lending: {
        limits: undefined,
        refusal: undefined,
        get pause() {
          return isAboutTo('shutdown') ? { reason, moveAtMs: 0 } : undefined
        },
        overuseOf: () => undefined,
        isSuspended: (unitId) => this.jobs.machines.get(id)!.suspended.has(unitId),
        marks: new Map(),
      },
    }
  }
}

/** Returns whether a machine has been up and on the main network since a time. */
export function isSteadySince({ upSinceMs, connectedSinceMs }: Host, sinceMs: number): boolean {
  return Math.max(upSinceMs, connectedSinceMs) <= sinceMs
}
