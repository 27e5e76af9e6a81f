import { isOk } from '../history.ts'
import { insist } from '../patience.ts'
import type { Context, Workload } from '../workload.ts'

/** A report that a job is not running, and how many ticks it had made by then. */
interface Claim {
  readonly name: string
  readonly state: string
  readonly ticksCount: number
}

/** One member suspends and cancels jobs that tick. None may tick while it is reported as suspended, or after its end. */
export function states({ grid, history }: Context): Workload {
  const { admin, marks } = grid
  const broken: string[] = []
  const ends: Claim[] = []
  let current: { id: string; name: string; suspended?: Claim; isCancelled?: true } | undefined

  const ticksOf = ({ name }: Pick<Claim, 'name'>): number => marks.read(`${name}/`).length
  const claimOf = (about: Omit<Claim, 'ticksCount'>): Claim => ({ ...about, ticksCount: ticksOf(about) })
  const breachOf = (claim: Claim): string[] =>
    ticksOf(claim) > claim.ticksCount ? [`${claim.name} ran while it was ${claim.state}`] : []

  async function submit(name: string): Promise<void> {
    const run = `${marks.prelude}; for i in $(seq 600); do mark tick; rest 0.5; done`
    const { id } = await admin.call('POST', '/jobs', { job: { name, run, retry: { 'node-loss': 20 } } })
    current = { id, name }
  }

  /** Takes the job one step further: from running to suspended, cancelled and ended. */
  async function advance(job: NonNullable<typeof current>): Promise<void> {
    const { id, name, suspended, isCancelled } = job
    if (suspended) {
      // A cancellation lets the job run again, to handle its signal.
      broken.push(...breachOf(suspended))
      current = { id, name, isCancelled: true }
    }
    const { state, endedAtMs } = await admin.call('GET', `/jobs/${id}`)
    if (endedAtMs) {
      ends.push(claimOf({ name, state }))
      current = undefined
    } else if (suspended ?? isCancelled) await admin.call('POST', `/jobs/${id}/cancel`, {})
    else if (state === 'suspended' || state === 'held') job.suspended = claimOf({ name, state })
    else if (state === 'running') await admin.call('POST', `/jobs/${id}/suspend`, {})
  }

  async function step(turn: number): Promise<boolean> {
    const intent = { kind: 'state.step', key: current?.name ?? `state-${turn}` }
    return isOk(await history.record(admin, intent, () => (current ? advance(current) : submit(intent.key))))
  }

  return {
    clients: [{ member: admin, pauseMs: 5_000, needsOthers: true, step }],
    async *check() {
      await insist(async () => {
        if (current) await advance(Object.assign(current, { isCancelled: true }))
        if (current) throw new Error(`${current.name} has not ended`)
      })
      for (const text of [...broken, ...ends.flatMap(breachOf)]) yield { kind: 'false-state', text }
    },
    plant: async () => marks.add({ unit: `${ends[0]!.name}/0`, attempt: 1, event: 'tick' }),
  }
}
