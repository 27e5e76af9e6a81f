import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { SUBMISSION_FORMAT } from '../../aem/protocol/index.ts'
import { requestInvite, socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import { signStatement, type User } from '../../node/keys/index.ts'
import { seededRng, type Rng } from '../../overlay/index.ts'
import { makeUsers } from './users.ts'
import { DaemonClient } from './daemon.ts'
import { Machine, until } from './machine.ts'
import type { Member } from './machines.ts'
import { askRaw, socketOf } from './raw-http.ts'
import { submissionForm } from './statements.ts'

/**
 * Options for running many jobs from several users on real daemons. Each job has three watchers: one that starts
 * immediately, one that starts late, and one that keeps reconnecting.
 */

export interface WatchedJobsOptions {
  readonly daemonCount: number
  readonly userCount: number
  readonly jobCount: number
  readonly seed: number
  /** Time limit for a watcher to see the end of its job. */
  readonly limitMs: number
  readonly say?: (line: string) => void
}

export interface WatchedJobsReport {
  readonly tookMs: number
  readonly eventCount: number
  /** One description for each watcher whose events differ from the job's log. */
  readonly faults: readonly string[]
  /** Delay from an event's creation to its arrival at an already connected watcher on another node (same clock). */
  readonly latencyMs: Percentiles
  /** Time to the response headers when following a newly submitted job from a random node. */
  readonly openMs: Percentiles
  /** Number of times that watchers reconnected. */
  readonly breakCount: number
  readonly listedByUser: readonly number[]
  /** For each metric, the highest sampled value on one daemon and the highest sampled sum over all daemons. */
  readonly metrics: Readonly<Record<string, { readonly max: number; readonly sum: number }>>
}

interface Percentiles {
  readonly p50: number
  readonly p99: number
  readonly max: number
}

type Event = { readonly number: number; readonly type: string; readonly atMs: number }

/** Each watcher picks its node independently. A `broken` watcher disconnects after every second event. */
type WatcherKind = 'early' | 'late' | 'broken'

interface WatchedJob {
  readonly id: string
  readonly controller: Member
}

/** Minimum job duration, long enough for watchers to connect before the job ends. */
const SLEEP_S_MIN = 2
/** Number of concurrent jobs, each with its watchers. */
const JOBS_AT_ONCE = 8
/** Delay before a late watcher connects. By then a short job has ended or is well under way. */
const LATE_MS = 2_000
/** Metrics polling interval, multiplied by the number of daemons. A scrape costs more than a job. */
const POLL_MS = 400
const PROGRESS_MS = 10_000
const METRICS: readonly string[] = [
  'roost_net_event_topics_count',
  'roost_net_event_subscriptions_count',
  'roost_net_event_mesh_peers_count',
  'roost_net_events_published',
  'roost_net_events_delivered',
  'roost_net_events_unheard',
  'roost_net_events_received_rpcs',
  'roost_net_events_received_bytes',
  'roost_net_events_refused_rpcs',
  'roost_net_http_requests',
  'roost_net_grid_received_bytes',
  'roost_process_resident_memory_bytes',
  'roost_process_cpu_seconds_total',
]

export async function runWatchedJobs(options: WatchedJobsOptions): Promise<WatchedJobsReport> {
  const machines: Machine[] = []
  try {
    const grid = await startGridWithRetries(options, machines)
    return await new WatchedJobs(grid, options).run()
  } finally {
    await Promise.all(machines.map((machine) => machine.end()))
  }
}

/** Starts a grid like `gridOf`, but retries joins, which can fail on a busy machine. */
async function startGridWithRetries(
  { daemonCount, say = () => {} }: WatchedJobsOptions,
  machines: Machine[],
): Promise<Member[]> {
  const members: Member[] = []
  for (let index = 0; index < daemonCount; index++) {
    const machine = new Machine({ ROOST_NAME: `n${index + 1}` })
    machines.push(machine)
    const up = async (triesCount: number): Promise<Member['daemon']> => {
      try {
        const ticket = index === 0 ? undefined : await ticketOf(members[0]!.machine)
        return await machine.up(...(ticket === undefined ? [] : ['--join', ticket]))
      } catch (thrown) {
        if (triesCount === 1) throw thrown
        say(`daemon ${index + 1} failed to join; retrying`)
        return await up(triesCount - 1)
      }
    }
    const daemon = await up(START_TRIES_COUNT)
    members.push({ machine, daemon, id: (await machine.ask('/status')).id })
  }
  for (const { machine } of members)
    await until(
      'all daemons know each other',
      async () => (await machine.ask('/status')).nodes.alive === daemonCount,
      KNOWN_MS_MAX,
    )
  say(`${daemonCount} daemons know each other`)
  return members
}

/** Requests a ticket over the Unix socket, because starting the CLI is slow on a busy machine. */
async function ticketOf(machine: Machine): Promise<string> {
  const socket = join(machine.dataDir, SOCKET_NAME)
  const fetch = socketFetch(socket, { signal: AbortSignal.timeout(TICKET_MS_MAX), unreachableHint: '' })
  return (await requestInvite(machine.userDir, fetch, { ttlMs: 3_600_000 })).ticket
}

const TICKET_MS_MAX = 60_000
const START_TRIES_COUNT = 5
const KNOWN_MS_MAX = 300_000

class WatchedJobs {
  readonly #grid: readonly Member[]
  readonly #options: WatchedJobsOptions
  readonly #rng: Rng
  readonly #jobs: WatchedJob[] = []
  readonly #latenciesMs: number[] = []
  readonly #opensMs: number[] = []
  readonly #metrics = new Map<string, { max: number; sum: number }>()
  #breakCount = 0
  #seenCount = 0

  constructor(grid: readonly Member[], options: WatchedJobsOptions) {
    this.#grid = grid
    this.#options = options
    this.#rng = seededRng(options.seed)
  }

  async run(): Promise<WatchedJobsReport> {
    const { userCount, jobCount, limitMs, say = () => {} } = this.#options
    const { machine } = this.#grid[0]!
    const { fingerprint } = (await machine.ask('/status')).grid
    const users = await makeUsers(machine, fingerprint, userCount)
    const startMs = performance.now()
    const faults: string[] = []
    let left = jobCount
    const submitter = async (): Promise<void> => {
      while (left-- > 0) {
        const job = await this.#submit(users[left % userCount]!, fingerprint)
        this.#jobs.push(job)
        const watchers = (['early', 'late', 'broken'] as const).map(async (kind) => {
          const fault = await this.#watch(job, kind, limitMs).catch((error: Error) => error.message)
          if (fault !== undefined) faults.push(fault)
          this.#seenCount++
        })
        await Promise.all(watchers)
      }
    }
    const looking = new AbortController()
    const looks = this.#pollMetrics(looking.signal)
    const progress = setInterval(
      () => say(`${seconds(startMs)}: ${this.#jobs.length} jobs submitted, ${this.#seenCount} watchers finished`),
      PROGRESS_MS,
    )
    await Promise.all(Array.from({ length: JOBS_AT_ONCE }, submitter))
    const tookMs = performance.now() - startMs
    say(`${this.#seenCount} watchers finished after ${seconds(startMs)}`)
    const listedByUser = await this.#listed(users)
    looking.abort()
    clearInterval(progress)
    await looks
    await this.#readMetrics()
    const logs = await Promise.all(this.#jobs.map((job) => this.#log(job)))
    return {
      tookMs,
      eventCount: logs.reduce((sum, log) => sum + log.length, 0),
      faults,
      latencyMs: percentiles(this.#latenciesMs),
      openMs: percentiles(this.#opensMs),
      breakCount: this.#breakCount,
      listedByUser,
      metrics: Object.fromEntries(this.#metrics),
    }
  }

  async #submit(user: User, fingerprint: string): Promise<WatchedJob> {
    const controller = this.#member()
    const description = { name: 'watched', run: ['sleep', String(SLEEP_S_MIN + this.#rng.below(4))] }
    const body = { format: SUBMISSION_FORMAT, controller: controller.id, description, inputs: [] }
    const { body: form, headers } = await submissionForm(
      await signStatement(user, fingerprint, { action: 'job.submit', body }),
    )
    const socket = socketOf(controller.machine.dataDir)
    const answer = await askRaw(socket, '/aem/jobs', { method: 'POST', body: form, headers })
    if (answer.status !== 200) throw new Error(`submission failed: ${answer.text}`)
    return { id: answer.body.id, controller }
  }

  /** Watches a job to its end. Returns undefined if the events match the job's log, or else describes the problem. */
  async #watch(job: WatchedJob, kind: WatcherKind, limitMs: number): Promise<string | undefined> {
    const at = this.#member(job.controller)
    const deadlineMs = performance.now() + limitMs
    const seen: Event[] = []
    if (kind === 'late') await sleep(LATE_MS)
    while (seen.at(-1)?.type !== 'ended') {
      if (performance.now() > deadlineMs) return `${kind} watcher of ${job.id} timed out after ${seen.length} events`
      const before = seen.length
      await this.#follow(at, job.id, { kind, seen, deadlineMs })
      if (seen.at(-1)?.type === 'ended') break
      this.#breakCount++
      // The daemon does not know the job yet, or is busy. Retry, as the CLI does.
      if (seen.length === before) await sleep(250)
    }
    const log = await this.#log(job)
    const [had, is] = [seen, log].map((events) => JSON.stringify(events))
    return had === is ? undefined : `${kind} watcher of ${job.id} saw ${had}, but the log is ${is}`
  }

  /** Reads one event stream until it ends or disconnects. */
  #follow(
    at: Member,
    id: string,
    { kind, seen, deadlineMs }: { kind: WatcherKind; seen: Event[]; deadlineMs: number },
  ): Promise<void> {
    const path = `/aem/jobs/${id}/events?from=${(seen.at(-1)?.number ?? 0) + 1}&follow=true`
    return new Promise((resolve) => {
      const askedMs = Date.now()
      const outgoing = request({ ...socketOf(at.machine.dataDir), path, agent: false })
      const timer = setTimeout(() => outgoing.destroy(), deadlineMs - performance.now())
      const end = (): void => {
        clearTimeout(timer)
        outgoing.destroy()
        resolve()
      }
      outgoing.on('error', end)
      outgoing.on('response', (incoming) => {
        incoming.on('error', end)
        if (incoming.statusCode !== 200) return end()
        const openedMs = Date.now()
        if (kind === 'early') this.#opensMs.push(openedMs - askedMs)
        let count = 0
        const lines = createInterface({ input: incoming })
        lines.on('error', end)
        lines.on('close', end)
        lines.on('line', (line) => {
          if (kind === 'broken' && count === 2) return
          const event = JSON.parse(line) as Event
          seen.push(event)
          count++
          if (event.atMs > openedMs) this.#latenciesMs.push(Date.now() - event.atMs)
          if (kind === 'broken' && count === 2) end()
        })
      })
      outgoing.end()
    })
  }

  /** Reads a job's full log. Retries if the daemon is busy, as the CLI does. */
  async #log({ id, controller }: WatchedJob): Promise<Event[]> {
    let text = ''
    const socket = socketOf(controller.machine.dataDir)
    const isRead = async (): Promise<boolean> => {
      const answer = await askRaw(socket, `/aem/jobs/${id}/events`).catch((error: Error) => ({
        status: 0,
        text: error.message,
      }))
      text = answer.text
      return answer.status === 200
    }
    await until(`the log of ${id} is read`, isRead).catch((error: Error) => {
      throw new Error(`${error.message}; last response: ${text}`)
    })
    return text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Event)
  }

  /** Returns the number of jobs listed for each user, querying random nodes. */
  async #listed(users: readonly User[]): Promise<number[]> {
    const expected = (index: number): number => Math.ceil((this.#options.jobCount - index) / this.#options.userCount)
    const counts: number[] = []
    for (const [index, { id }] of users.entries()) {
      const socket = socketOf(this.#member().machine.dataDir)
      let count = 0
      await until('all jobs of a user are listed', async () => {
        const { body } = await askRaw(socket, `/aem/jobs?user=${id}&all=true`)
        count = body.jobs?.length ?? 0
        return count === expected(index)
      }).catch(() => {})
      counts.push(count)
    }
    return counts
  }

  async #pollMetrics(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#readMetrics()
      await sleep(POLL_MS * this.#grid.length)
    }
  }

  async #readMetrics(): Promise<void> {
    const texts = await Promise.all(
      this.#grid.map(
        async ({ machine }) => (await new DaemonClient(machine).ask('/metrics').catch(() => undefined))?.text ?? '',
      ),
    )
    for (const name of METRICS) {
      const values = texts.map((text) => Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1] ?? 0))
      const known = this.#metrics.get(name) ?? { max: 0, sum: 0 }
      const [max, sum] = [Math.max(...values), values.reduce((total, value) => total + value, 0)]
      this.#metrics.set(name, { max: Math.max(known.max, max), sum: Math.max(known.sum, sum) })
    }
  }

  #member(except?: Member): Member {
    const others = this.#grid.filter((member) => member !== except)
    return others[this.#rng.below(others.length)]!
  }
}

function percentiles(values: readonly number[]): Percentiles {
  const sorted = values.toSorted((one, other) => one - other)
  const at = (share: number): number => Math.round(sorted[Math.floor(share * (sorted.length - 1))] ?? 0)
  return { p50: at(0.5), p99: at(0.99), max: at(1) }
}

function seconds(sinceMs: number): string {
  return `${((performance.now() - sinceMs) / 1_000).toFixed(1)} s`
}
