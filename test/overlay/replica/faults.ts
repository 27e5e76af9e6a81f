import { pick, type PeerId } from '../../../overlay/index.ts'
import type { ReplicaOptions } from '../../../overlay/replica/index.ts'
import { GROUP, type GroupRun, type Machine } from './group-run.ts'

/** Injects a temporary fault into a group. */
type Fault = (run: GroupRun, victim: Machine, forMs: number) => void

const FAULTS = {
  crash(run, victim, forMs) {
    run.crash(victim)
    run.sim.act(forMs, () => run.restart(victim))
  },
  blink(run, victim) {
    run.crash(victim)
    run.sim.act(run.rng.below(25), () => run.restart(victim))
  },
  flick(run, victim) {
    run.crash(victim)
    run.sim.act(run.rng.below(4), () => run.restart(victim))
  },
  blinkAll(run) {
    for (const machine of run.machines) FAULTS.blink(run, machine)
  },
  powerCut(run, _victim, forMs) {
    for (const machine of run.machines) run.crash(machine)
    for (const machine of run.machines) run.sim.act(run.rng.below(forMs), () => run.restart(machine))
  },
  /** Partitions a random set of machines from everything else, including the clients. */
  partition(run, _victim, forMs) {
    const { network } = run.sim
    network.partition([someOf(run)], { oneWay: run.rng.below(3) === 0 })
    run.sim.act(forMs, () => network.heal())
  },
  /** Splits the members into two sides. Clients can reach both. */
  split(run, _victim, forMs) {
    splitOff(run, new Set(someOf(run)), forMs)
  },
  isolate(run, victim, forMs) {
    splitOff(run, new Set([victim.id]), forMs)
  },
  cut(run, victim, forMs) {
    const other = pick(run.machines, run.rng)!
    if (other !== victim) cutFor(run, victim.id, other.id, forMs)
  },
  pause(run, victim, forMs) {
    run.pause(victim, run.rng.below(2) === 0 ? 'held' : 'lost', forMs)
  },
  jump(run, victim) {
    run.sim.jumpWall(victim.id, run.rng.below(7_200_000) - 3_600_000)
  },
  slowDisk(run, victim, forMs) {
    victim.syncMs = 5 + run.rng.below(400)
    run.sim.act(forMs, () => (victim.syncMs = 1))
  },
  slowLink(run, victim, forMs) {
    run.sim.network.slow(victim.id, 5 + run.rng.below(20))
    run.sim.act(forMs, () => run.sim.network.slow(victim.id, 1))
  },
  addMember(run) {
    run.change('add', pick(run.machines, run.rng)!.id)
  },
  removeMember(run) {
    if (voterCountOf(run) > 3 && !run.hasLostDisk && run.changesOpen === 0)
      run.change('remove', pick(run.machines, run.rng)!.id)
  },
  /** Drops the victim's outgoing messages to other members. It still receives theirs. */
  muffle(run, victim, forMs) {
    for (const { id } of run.machines) if (id !== victim.id) cutFor(run, victim.id, id, forMs)
  },
  removeSeveral(run) {
    for (const { id } of run.machines) if (run.rng.below(2) === 0) run.change('remove', id)
  },
  /** Isolates the victim and requests the removal of all other members. */
  usurp(run, victim, forMs) {
    splitOff(run, new Set([victim.id]), forMs)
    for (const { id } of run.machines) if (id !== victim.id) run.change('remove', id)
  },
  addSeveral(run) {
    for (const { id } of run.machines) run.change('add', id)
  },
  handOver(run) {
    run.handOver(pick(run.machines, run.rng)!.id)
  },
  depart(run, victim, forMs) {
    if (victim.isPaused) return
    void run.depart(victim)
    run.sim.act(forMs, () => (run.rng.below(2) === 0 ? victim.replicas?.takeBack() : FAULTS.crash(run, victim, forMs)))
  },
  /** Erases at most one disk per run, and only with three or more voters. More could destroy the quorum permanently. */
  loseDisk(run, victim, forMs) {
    if (voterCountOf(run) < 3 || run.hasLostDisk || run.changesOpen > 0) return
    run.hasLostDisk = true
    run.loseDisk(victim)
    run.sim.act(forMs, () => run.restart(victim))
  },
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

/** The mix of faults and settings for a run. */
export interface Profile {
  readonly name: string
  readonly memberCount: number
  readonly faultsCount: number
  /** One fault in this many targets the current leader. */
  readonly leaderOneIn: number
  readonly faults: readonly FaultName[]
  /** Faults that may hit a new leader shortly after its election. */
  readonly leaderFaults?: readonly FaultName[]
  /** Faults that may hit a new candidate. `voterFaults` hit a node that has just voted. */
  readonly candidateFaults?: readonly FaultName[]
  readonly voterFaults?: readonly FaultName[]
  readonly latencyMsMax?: number
  /** Maximum duration of a fault. Default: 750 ms. */
  readonly faultMsMax?: number
  /** Whether all clocks and disks run at the same speed. */
  readonly isInStep?: boolean
  /** Whether votes move, by availabilities and releases that keep changing. */
  readonly hasDynamicVotes?: boolean
  readonly options?: Partial<ReplicaOptions>
}

export const PROFILES = [
  {
    name: 'all faults, three members',
    memberCount: 3,
    faultsCount: 12,
    leaderOneIn: 2,
    faults: [
      ...(['crash', 'crash', 'blink', 'powerCut', 'powerCut', 'partition', 'split', 'cut', 'pause', 'jump'] as const),
      ...(['slowDisk', 'slowLink', 'addMember', 'removeMember', 'handOver', 'loseDisk', 'loseDisk'] as const),
    ],
  },
  {
    name: 'all faults, five members',
    memberCount: 5,
    faultsCount: 14,
    leaderOneIn: 2,
    faults: [
      ...(['crash', 'crash', 'blink', 'powerCut', 'powerCut', 'partition', 'split', 'cut', 'pause', 'jump'] as const),
      ...(['slowDisk', 'slowLink', 'addMember', 'removeMember', 'handOver', 'loseDisk', 'loseDisk'] as const),
    ],
  },
  {
    name: 'partitioned leaders that clients can reach',
    memberCount: 3,
    faultsCount: 10,
    leaderOneIn: 1,
    faults: ['isolate', 'isolate', 'isolate', 'pause', 'handOver'],
    faultMsMax: 1_000,
    options: { electionMsMax: 1_000 },
  },
  {
    name: 'leader churn with single-entry appends',
    memberCount: 5,
    faultsCount: 6,
    leaderOneIn: 2,
    faults: ['isolate', 'isolate', 'slowLink'],
    leaderFaults: ['isolate', 'isolate', 'isolate', 'crash'],
    candidateFaults: ['muffle'],
    faultMsMax: 80,
    options: {
      appendWeightMax: 1,
      windowCount: 1,
      electionMsMin: 30,
      electionMsMax: 60,
      heartbeatMs: 10,
      electionBackoffMax: 1,
    },
  },
  {
    name: 'many candidates at once',
    memberCount: 3,
    faultsCount: 14,
    leaderOneIn: 1,
    faults: ['blinkAll', 'blinkAll', 'blinkAll', 'slowLink'],
    candidateFaults: ['muffle'],
    voterFaults: ['flick'],
    latencyMsMax: 90,
    isInStep: true,
    options: { electionMsMin: 100, electionMsMax: 130, heartbeatMs: 40 },
  },
  {
    name: 'membership churn',
    memberCount: 4,
    faultsCount: 20,
    leaderOneIn: 1,
    faults: ['removeSeveral', 'addSeveral', 'usurp', 'split', 'split', 'crash'],
    leaderFaults: ['usurp', 'split', 'blink'],
    faultMsMax: 400,
  },
] as const satisfies readonly Profile[]

export type ProfileName = (typeof PROFILES)[number]['name']

export function dynamicProfileOf(seed: number): Profile {
  return {
    name: 'dynamic votes',
    hasDynamicVotes: true,
    memberCount: 2 + (seed % 4),
    faultsCount: 4 + (seed % 11),
    leaderOneIn: 2,
    faults: [
      ...([
        'depart',
        'depart',
        'depart',
        'crash',
        'blink',
        'powerCut',
        'isolate',
        'isolate',
        'split',
        'pause',
      ] as const),
      ...(['cut', 'slowDisk', 'handOver', 'addMember', 'removeSeveral'] as const),
    ],
    leaderFaults: ['blink', 'isolate', 'depart'],
    options: { silentVoterMs: 120, lagMsMax: 110 },
  }
}

export function profileOf(seed: number): Profile {
  return PROFILES[seed % PROFILES.length]!
}

export function injectRandomFault(run: GroupRun, profile: Profile): void {
  const { faults, leaderOneIn } = profile
  const { rng } = run
  const victim = (rng.below(leaderOneIn) === 0 && run.leader) || pick(run.machines, rng)!
  injectFault(run, profile, pick(faults, rng)!, victim)
}

const SOON_MS = { leader: 40, candidate: 8, voter: 2 } as const

/** Schedules a fault shortly after a role change: always for a voter, and half of the time for other roles. */
export function injectAfterRoleChange(
  run: GroupRun,
  profile: Profile,
  victim: Machine,
  as: 'leader' | 'candidate' | 'voter',
): void {
  const { rng, sim } = run
  const faults = profile[`${as}Faults`]
  if (faults === undefined || (as !== 'voter' && rng.below(2) === 0)) return
  const name = pick(faults, rng)!
  sim.act(rng.below(SOON_MS[as]), () => injectFault(run, profile, name, victim))
}

function injectFault(run: GroupRun, { faultMsMax = 750 }: Profile, name: FaultName, victim: Machine): void {
  const fault: Fault = FAULTS[name]
  fault(run, victim, 50 + run.rng.below(faultMsMax - 50))
}

/** Returns the number of voters, or 0 if there is no leader or its latest configuration is uncommitted. */
function voterCountOf(run: GroupRun): number {
  const core = run.leader?.replicas?.replica(GROUP)?.core
  if (core === undefined || core.log.configurationIndex > core.commitIndex) return 0
  return core.log.configuration.voters.length
}

function someOf(run: GroupRun): PeerId[] {
  return run.machines.map(({ id }) => id).filter(() => run.rng.below(2) === 0)
}

function splitOff(run: GroupRun, side: ReadonlySet<PeerId>, forMs: number): void {
  for (const { id } of run.machines)
    for (const { id: other } of run.machines) if (side.has(id) !== side.has(other)) cutFor(run, id, other, forMs)
}

function cutFor(run: GroupRun, from: PeerId, to: PeerId, forMs: number): void {
  const { network } = run.sim
  network.cut(from, to)
  run.sim.act(forMs, () => network.restore(from, to))
}
