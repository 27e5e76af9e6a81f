import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LEASE_STOP_MS } from '../../aem/protocol/base/timing.ts'
import { RETRIES_COUNT_MAX } from '../../aem/protocol/spec/retry.ts'
import { signStatement, type User } from '../../node/keys/index.ts'
import { pick, seededRng, type Rng } from '../../overlay/index.ts'
import { makeUsers } from './crowd-users.ts'
import { Machine, until } from './machine.ts'
import { gridOf, type Member } from './machines.ts'
import { askRaw, socketOf } from './raw-http.ts'
import { submissionForm } from './statements.ts'

/** Real daemons that are killed one after another while jobs are submitted to all of them and run on all of them. */

export interface KilledGridOptions {
  readonly daemonCount: number
  readonly jobCount: number
  readonly seed: number
  readonly say?: (line: string) => void
}

export interface KilledGridReport {
  readonly killsCount: number
  /** Kills after which the daemon was away for longer than a lease. */
  readonly longAbsencesCount: number
  readonly acknowledgedCount: number
  readonly unacknowledgedCount: number
  /** Jobs that began anew, since their node was gone for longer than their lease. */
  readonly begunAnewCount: number
  /** How long a submission took that was acknowledged at the first try. */
  readonly acknowledgedMs: { readonly p50: number; readonly max: number }
  /** Empty where every promise was kept. */
  readonly faults: readonly string[]
}

interface Submitted {
  readonly id: string
  readonly token: string
  readonly exitCode: number
}

const SUBMITTED_AT_ONCE = 4
/** Short, so that many run out. */
const LEASE_MS = 10_000
/** By then the units of a node that is away have begun anew elsewhere. */
const BEGUN_ANEW_MS = LEASE_MS + LEASE_STOP_MS + 5_000
/** Between two kills. */
const PEACE_MS_MAX = 8_000
/** How long killed daemons are away, in turn: until their units run elsewhere, or only until these are stopped, and between for less than a lease. */
const ABSENCES_MS = [
  { min: BEGUN_ANEW_MS, max: BEGUN_ANEW_MS + LEASE_MS },
  { min: 0, max: 6_000 },
  { min: LEASE_MS + 1, max: BEGUN_ANEW_MS },
  { min: 0, max: 6_000 },
] as const
/** One job in so many lasts long enough to meet its next attempt, if nothing stopped it. */
const LONG_JOB_EVERY = 20
const LONG_JOB_MS = BEGUN_ANEW_MS + LEASE_MS
/** From the last submission to the end of the last job, while the killing goes on. */
const SETTLED_MS_MAX = 1_200_000

export async function killedGrid(options: KilledGridOptions): Promise<KilledGridReport> {
  const machines: Machine[] = []
  try {
    const members = await gridOf(options.daemonCount, machines)
    return await new KilledGrid(members, options).run()
  } finally {
    await Promise.all(machines.map((machine) => machine.end()))
  }
}

class KilledGrid {
  readonly #members: readonly Member[]
  readonly #options: KilledGridOptions
  readonly #rng: Rng
  /** Where units leave their marks. */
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
      const { addresses } = await one.ask('/status')
      const own = (addresses as string[]).find((address) => !address.includes('/p2p-circuit'))
      one.env['ROOST_PORT'] = /\/tcp\/(\d+)/.exec(own ?? '')?.[1] ?? '0'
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
    const [absencesMs] = await Promise.all([
      this.#killAgainAndAgain(() => isOver),
      work().finally(() => (isOver = true)),
    ])
    // Only now that all daemons are back: one might have begun a unit of a job that had ended.
    for (const { id, token } of this.#jobs)
      if (this.#read(token, 'twice').length > 0) faults.push(`${id} (${token}) ran at two places at once`)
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

  /** One at a time: any one of those who keep a job may die. Gives how long each was away. */
  async #killAgainAndAgain(isOver: () => boolean): Promise<readonly number[]> {
    // Its own, so that a seed gives the same kills however often the others draw.
    const rng = seededRng(this.#options.seed + 1)
    const absencesMs: number[] = []
    while (!isOver()) {
      await sleep(rng.below(PEACE_MS_MAX))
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

  /** The same statement again and again, as a client would, until the node that it is for is back. */
  async #submit(user: User, fingerprint: string, index: number): Promise<void> {
    const token = `job${index}`
    const { machine, id: controller } = pick(this.#members, this.#rng)!
    const exitCode = this.#rng.below(100)
    const lasts = (index % LONG_JOB_EVERY === 0 ? LONG_JOB_MS : this.#rng.below(3_000)) / 1_000
    const marks = join(this.#marks, token)
    // The kernel gives the lock back when the last process of the unit is gone, however it went.
    const script = `exec 9>>${marks}.lock; flock -n 9 || { echo x >> ${marks}.twice; exit 111; }; echo x >> ${marks}.begun; sleep ${lasts}; exit ${exitCode}`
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
    return [`${what} should be ${expected} with ${exitCode}, and is ${job.state} with ${job.exitCode}: ${job.reason}`]
  }

  #read(token: string, mark: 'begun' | 'twice'): string[] {
    const file = join(this.#marks, `${token}.${mark}`)
    return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []
  }
}

/** A second apart: the longest absence fits in, and a slow start after it. */
const SUBMIT_TRIES = 90
