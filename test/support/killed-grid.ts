import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LEASE_STOP_MS } from '../../aem/protocol/base/timing.ts'
import { RETRIES_COUNT_MAX } from '../../aem/protocol/jobspec/retry.ts'
import { signStatement, type User } from '../../node/keys/index.ts'
import { pick, seededRng, type Rng } from '../../overlay/index.ts'
import { makeUsers } from './users.ts'
import { Machine, until } from './machine.ts'
import { gridOf, stablePort, type Member } from './machines.ts'
import { askRaw, socketOf } from './raw-http.ts'
import { submissionForm } from './statements.ts'

/** Options for killing real daemons one at a time while all of them accept and run jobs. */

export interface KilledGridOptions {
  readonly daemonCount: number
  readonly jobCount: number
  readonly seed: number
  readonly say?: (line: string) => void
}

export interface KilledGridReport {
  readonly killsCount: number
  /** Number of kills after which the daemon stayed down for longer than a lease. */
  readonly longAbsencesCount: number
  readonly acknowledgedCount: number
  readonly unacknowledgedCount: number
  /** Number of jobs that were restarted because their node was down for longer than the lease. */
  readonly begunAnewCount: number
  /** Latency of the submissions that were acknowledged on the first attempt. */
  readonly acknowledgedMs: { readonly p50: number; readonly max: number }
  /** Violated guarantees. Empty if the run passed. */
  readonly faults: readonly string[]
}

interface Submitted {
  readonly id: string
  readonly token: string
  readonly exitCode: number
}

const SUBMITTED_AT_ONCE = 4
/** A short lease, so that many leases expire. */
const LEASE_MS = 10_000
/** Downtime after which a node's units have been restarted elsewhere. */
const RESTARTED_MS = LEASE_MS + LEASE_STOP_MS + 5_000
/** Maximum pause between two kills. */
const PAUSE_MS_MAX = 8_000
/**
 * Downtime ranges, used round-robin. The first lets units restart elsewhere, the third only lets them be stopped, and
 * the others are shorter than a lease.
 */
const ABSENCES_MS = [
  { min: RESTARTED_MS, max: RESTARTED_MS + LEASE_MS },
  { min: 0, max: 6_000 },
  { min: LEASE_MS + 1, max: RESTARTED_MS },
  { min: 0, max: 6_000 },
] as const
/** Every nth job runs long enough to overlap with its next attempt unless it is stopped. */
const LONG_JOB_EVERY = 20
const LONG_JOB_MS = RESTARTED_MS + LEASE_MS
/** Time allowed from the last submission to the end of the last job. Kills continue during this time. */
const SETTLED_MS_MAX = 1_200_000

export async function killedGrid(options: KilledGridOptions): Promise<KilledGridReport> {
  const machines: Machine[] = []
  try {
    const members = await gridOf(options.daemonCount, machines, stablePort)
    return await new KilledGrid(members, options).run()
  } finally {
    await Promise.all(machines.map((machine) => machine.end()))
  }
}

class KilledGrid {
  readonly #members: readonly Member[]
  readonly #options: KilledGridOptions
  readonly #rng: Rng
  /** Directory for the marker files that units write. */
  readonly #marks: string
  readonly #jobs: Submitted[] = []
  readonly #acknowledgedMs: number[] = []
  #unacknowledgedCount = 0

  constructor(members: readonly Member[], options: KilledGridOptions) {
    this.#members = members
    this.#options = options
    this.#rng = seededRng(options.seed)
    this.#marks = join(members[0]!.machine.home, 'marks')
    mkdirSync(this.#marks)
  }

  async run(): Promise<KilledGridReport> {
    const { jobCount, say = () => {} } = this.#options
    const { machine } = this.#members[0]!
    const { fingerprint } = (await machine.ask('/status')).grid
    const [user] = (await makeUsers(machine, fingerprint, 1)) as [User]
    for (const member of this.#members) {
      const one = member.machine
      one.configure(`plugins:\n  aem: { users: false, copies: 3, lease: ${LEASE_MS / 1_000}s }\n`)
      await one.kill(member.daemon, 'SIGTERM')
      member.daemon = await one.up()
    }
    let left = jobCount
    const submitter = async (): Promise<void> => {
      while (left-- > 0) await this.#submit(user, fingerprint, left)
    }
    let isOver = false
    const faults: string[] = []
    const work = async (): Promise<void> => {
      await Promise.all(Array.from({ length: SUBMITTED_AT_ONCE }, submitter))
      say(`${this.#jobs.length} of ${jobCount} jobs acknowledged; waiting for the last job`)
      const untilMs = performance.now() + SETTLED_MS_MAX
      for (const job of this.#jobs) faults.push(...(await this.#faultsOf(job, untilMs)))
    }
    const [absencesMs] = await Promise.all([this.#killRepeatedly(() => isOver), work().finally(() => (isOver = true))])
    // Check only after all daemons are back, because a returning one might start a unit of a finished job.
    for (const { id, token } of this.#jobs)
      if (this.#read(token, 'twice').length > 0) faults.push(`${id} (${token}) ran twice concurrently`)
    if (this.#unacknowledgedCount > this.#jobs.length) faults.push('most jobs were never acknowledged')
    const times = this.#acknowledgedMs.toSorted((one, other) => one - other)
    return {
      killsCount: absencesMs.length,
      longAbsencesCount: absencesMs.filter((awayMs) => awayMs > LEASE_MS).length,
      acknowledgedCount: this.#jobs.length,
      unacknowledgedCount: this.#unacknowledgedCount,
      begunAnewCount: this.#jobs.filter(({ token }) => this.#read(token, 'begun').length > 1).length,
      acknowledgedMs: { p50: Math.round(times[times.length >> 1] ?? 0), max: Math.round(times.at(-1) ?? 0) },
      faults,
    }
  }

  /** Kills and restarts daemons one at a time, since a job log tolerates one failed replica. Returns the downtimes. */
  async #killRepeatedly(isOver: () => boolean): Promise<readonly number[]> {
    // Use a separate generator, so that the kills depend only on the seed.
    const rng = seededRng(this.#options.seed + 1)
    const absencesMs: number[] = []
    while (!isOver()) {
      await sleep(rng.below(PAUSE_MS_MAX))
      const victim = pick(this.#members, rng)!
      const { min, max } = ABSENCES_MS[absencesMs.length % ABSENCES_MS.length]!
      const awayMs = min + rng.below(max - min)
      absencesMs.push(awayMs)
      await victim.machine.kill(victim.daemon)
      await sleep(awayMs)
      victim.daemon = await victim.machine.up()
    }
    return absencesMs
  }

  /** Submits a job. Like a client, resends the same signed request until the target node is back. */
  async #submit(user: User, fingerprint: string, index: number): Promise<void> {
    const token = `job${index}`
    const { machine, id: controller } = pick(this.#members, this.#rng)!
    const exitCode = this.#rng.below(100)
    const lasts = (index % LONG_JOB_EVERY === 0 ? LONG_JOB_MS : this.#rng.below(3_000)) / 1_000
    const marks = join(this.#marks, token)
    // An attempt that runs, or is thawed, after a later one has begun finds that one's line.
    const script = `echo x >> ${marks}.begun; own=$(wc -l < ${marks}.begun)
      for step in ${(lasts % 1).toFixed(3)} ${'1 '.repeat(Math.floor(lasts))}; do
        sleep $step; [ $(wc -l < ${marks}.begun) = $own ] || echo x >> ${marks}.twice
      done; exit ${exitCode}`
    const description = { name: token, run: ['sh', '-c', script], retry: { 'node-loss': RETRIES_COUNT_MAX } }
    const body = { controller, description, inputs: [] }
    const form = await submissionForm(await signStatement(user, fingerprint, { action: 'job.submit', body }))
    for (let triesLeft = SUBMIT_TRIES; triesLeft > 0; triesLeft--) {
      const askedMs = performance.now()
      const answer = await askRaw(socketOf(machine.dataDir), '/aem/jobs', {
        method: 'POST',
        body: form.body,
        headers: form.headers,
      }).catch(() => undefined)
      if (answer?.status === 200) {
        if (triesLeft === SUBMIT_TRIES) this.#acknowledgedMs.push(performance.now() - askedMs)
        this.#jobs.push({ id: answer.body.id, token, exitCode })
        return
      }
      await sleep(1_000)
    }
    this.#unacknowledgedCount++
  }

  async #faultsOf({ id, token, exitCode }: Submitted, untilMs: number): Promise<string[]> {
    let job: { state?: string; exitCode?: number; reason?: string } = {}
    const isEnded = async (): Promise<boolean> => {
      const { machine } = pick(this.#members, this.#rng)!
      job = await machine.ask(`/aem/jobs/${id}`).catch(() => ({}))
      return ['done', 'failed', 'cancelled', 'timeout', 'lost'].includes(job.state ?? '')
    }
    const what = `${id} (${token})`
    await until(what, isEnded, Math.max(1_000, untilMs - performance.now())).catch(() => {})
    const expected = exitCode === 0 ? 'done' : 'failed'
    if (job.state === expected && job.exitCode === exitCode) return []
    return [
      `${what}: expected ${expected} with exit code ${exitCode}, got ${job.state} with ${job.exitCode}: ${job.reason}`,
    ]
  }

  #read(token: string, mark: 'begun' | 'twice'): string[] {
    const file = join(this.#marks, `${token}.${mark}`)
    return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []
  }
}

/** Attempts are 1 s apart, so this covers the longest downtime plus a slow start. */
const SUBMIT_TRIES = 90
