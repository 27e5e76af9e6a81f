import { joinersOf, pick, replicasOf, shuffle } from '../../../overlay/index.ts'
import { uniformLatency } from '../../../sim/engine/index.ts'
import { injectAfterRoleChange, profileOf, injectRandomFault } from './faults.ts'
import { GroupRun, type NoteClient, type Hooks } from './group-run.ts'
import { findNonlinearizable } from '../../../sim/history/index.ts'
import { noteModel, type NoteInput } from './notes.ts'

/**
 * A short simulation of a replica group: a period of random faults, then a fault-free period in which it must recover.
 */

const FAULTS_MS = 1_800
const OPERATIONS_EACH = 6
const KINDS = ['always', 'always', 'sometimes', 'sometimes', 'sometimes', 'unknown', undefined] as const
const KEYS = ['a', 'b']
/** Long enough for the slowest sync, a few split votes and a snapshot. */
const RECOVERY_MS = 30_000

export interface FaultRunReport {
  readonly operationsCount: number
  readonly answeredCount: number
  readonly leadersCount: number
  readonly commitsCount: number
  readonly eventsCount: number
}

/** Runs one seed. Rejects with the violated invariant and a command that replays the run. */
export async function runWithFaults(
  seed: number,
  hooks: Hooks = {},
  profile = profileOf(seed),
): Promise<FaultRunReport> {
  const kinds = Array<(typeof KINDS)[number]>(5).fill('unknown')
  const run = new GroupRun({
    seed,
    machineCount: 5,
    memberCount: profile.memberCount,
    clientCount: 3,
    lossShare: seed % 2 === 0 ? 0.05 : 0,
    duplicateShare: seed % 3 === 0 ? 0.2 : 0.02,
    replay: `node scripts/replica-seeds.ts --from ${seed} --seeds 1${profile.hasDynamicVotes ? ' --dynamic' : ''}`,
    ...(profile.hasDynamicVotes && { availability: (index: number) => kinds[index] }),
    codecMode: seed % 8 === 0 ? 'strict' : 'plain',
    latencyMsMax: profile.latencyMsMax ?? 10,
    options: profile.options ?? {},
    isInStep: profile.isInStep ?? false,
    onRole: (machine, role) => {
      if (!isRecovering) injectAfterRoleChange(run, profile, machine, role)
    },
    hooks,
  })
  let isRecovering = false
  const { sim } = run
  await sim.run(200 + run.rng.below(400))
  const operating = Promise.all(run.clients.map((client, index) => operate(run, client, index)))
  for (let left = profile.faultsCount; left > 0; left--)
    sim.act(run.rng.below(FAULTS_MS), () => injectRandomFault(run, profile))
  for (let left = profile.hasDynamicVotes ? 8 : 0; left > 0; left--)
    sim.act(run.rng.below(FAULTS_MS), () => (kinds[run.rng.below(5)] = pick(KINDS, run.rng)))
  for (let left = profile.hasDynamicVotes ? 8 : 0; left > 0; left--)
    sim.act(run.rng.below(FAULTS_MS), () => {
      const [set, { id }] = [left % 4 === 0 ? run.dispensable : run.users, pick(run.machines, run.rng)]
      if (!set.delete(id)) set.add(id)
    })
  await sim.run(FAULTS_MS)
  isRecovering = true
  clearFaults(run)
  let isSettled = false
  void operating.then(() => (isSettled = true))
  await sim.until(() => isSettled, RECOVERY_MS)
  sim.require('every operation ends', isSettled, 'a client is still waiting')
  const broken = findNonlinearizable(withEffect(run.history), noteModel)
  sim.require('linearizability', broken === undefined, broken ?? '')
  const agreed = await sim.until(() => haveConverged(run), RECOVERY_MS)
  sim.require('replicas converge', agreed, `\n${describe(run)}\n`)
  return {
    operationsCount: run.history.length,
    answeredCount: run.history.filter(({ output }) => output !== undefined).length,
    leadersCount: run.safety.leadersCount,
    commitsCount: run.safety.commitsCount,
    eventsCount: sim.counts.events,
  }
}

/**
 * Drops unanswered operations whose effect was never observed. They can be treated as not having happened, and keeping
 * them would give the linearizability checker too many orders to try.
 */
function withEffect(history: GroupRun['history']): GroupRun['history'] {
  const isSeen = (text: string): boolean => history.some(({ output }) => output?.includes(text))
  return history.filter(({ input, output }) => output !== undefined || (input.type !== 'read' && isSeen(input.text)))
}

/** Runs one client's workload, with two operations in flight. */
async function operate(run: GroupRun, client: NoteClient, index: number): Promise<void> {
  let count = 0
  const lane = async (name: string): Promise<void> => {
    for (let left = OPERATIONS_EACH; left > 0; left--) {
      const key = pick(KEYS, run.rng)!
      const text = `${name}${count++} `
      const kind = run.rng.below(5)
      const input: NoteInput =
        kind < 2 ? { type: 'read', key } : kind < 4 ? { type: 'append', key, text } : { type: 'put', key, text }
      await run.operate(client, input, 300 + run.rng.below(1_500))
      await run.pauseClient(index, run.rng.below(200))
    }
  }
  await Promise.all([lane(`${index}x`), lane(`${index}y`)])
}

function clearFaults(run: GroupRun): void {
  const { sim } = run
  sim.network.heal()
  sim.network.lossShare = 0
  sim.network.latency = uniformLatency({ minMs: 1, maxMs: 10 })
  for (const machine of shuffle([...run.machines], run.rng)) {
    sim.network.slow(machine.id, 1)
    machine.syncMs = 1
    run.wakeUp(machine)
  }
}

/** Returns whether every replica has applied the leader's whole log and has the same state. */
function haveConverged(run: GroupRun): boolean {
  const leader = run.leader
  const status = leader && run.status(leader)
  if (!leader || !status || status.appliedIndex !== status.lastIndex) return false
  if (joinersOf(status.configuration).length > 0) return false
  return replicasOf(status.configuration).every((peer) => {
    const machine = run.machines.find(({ id }) => id === peer)!
    return run.status(machine)?.appliedIndex === status.appliedIndex && machine.notes?.state === leader.notes?.state
  })
}

function describe(run: GroupRun): string {
  return run.machines
    .map((machine) => {
      const status = run.status(machine)
      if (status === undefined) return `  ${machine.id.slice(-4)}: no replica`
      const { configuration, leader = 'nobody', role, term, commitIndex, appliedIndex, lastIndex } = status
      const voters = configuration.voters.map(({ peer }) => peer.slice(-4)).join(' ')
      const learners = configuration.learners.map((peer) => peer.slice(-4)).join(' ')
      return (
        `  ${machine.id.slice(-4)}: ${role} in term ${term}, leader ${leader.slice(-4)}, ` +
        `applied ${appliedIndex}, committed ${commitIndex}, last ${lastIndex}, voters ${voters}, learners ${learners}`
      )
    })
    .join('\n')
}
