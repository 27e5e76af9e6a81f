// Tests real daemons in the manner of Jepsen. Clients do ordinary work on every machine and record what they are told,
// while machines are killed, paused, restarted and cut off. Afterwards the history is compared with the healed grid.
// Safety must hold under all faults. Availability must hold while one machine of a settled grid is out, and at the end.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ROOT } from '../../scripts/docs/pages.ts'
import { checkBystanders, checkErrors, checkLog, type Violation } from './checks.ts'
import { Clients } from './clients.ts'
import { FAULTS } from './faults.ts'
import { checkFootprints, measureFootprint, type Footprint } from './footprint.ts'
import { Grid } from './grid.ts'
import { History } from './history.ts'
import type { Member } from './member.ts'
import { HANG_MS } from './patience.ts'
import type { Episode, Plan, Strike } from './plan.ts'
import { formatReport } from './report.ts'
import type { Workload } from './workload.ts'
import { WORKLOADS } from './workloads/index.ts'

const HASTY_MS = 3_000

export interface NemesisOptions {
  readonly plan: Plan
  /** The command that repeats the run. */
  readonly replay: string
  /** The top of a built checkout. Default: the working tree. */
  readonly build?: string
  /** Whether to keep the history and logs of a run that passes. */
  readonly keepsLogs?: boolean
  say?(line: string): void
}

export class Nemesis {
  readonly #options: NemesisOptions
  readonly #directory = mkdtempSync(join(tmpdir(), 'roost-nemesis-'))
  readonly #history = new History(join(this.#directory, 'history.jsonl'))
  readonly #workloads = new Map<string, Workload>()
  readonly #violations: Violation[] = []
  readonly #grid: Grid
  readonly #clients: Clients

  constructor(options: NemesisOptions) {
    const { plan, build = ROOT } = options
    this.#options = options
    this.#grid = new Grid(plan.shape, build)
    this.#clients = new Clients(plan.seed, HANG_MS)
  }

  /** Plays the plan, and returns all violations. */
  async run(): Promise<readonly Violation[]> {
    const violations = this.#violations
    await this.#play().catch((thrown: Error) => violations.push({ kind: 'aborted', text: String(thrown.stack) }))
    this.#grid.marks.hurry()
    violations.push(...(await this.#clients.stop()))
    this.#say('checking')
    if (this.#grid.members.every(({ isUp }) => isUp)) violations.push(...(await this.#checkWorkloads()))
    violations.push(...checkErrors(this.#history.operations))
    for (const member of this.#grid.members) violations.push(...checkLog(member.name, member.readLog()))
    return violations
  }

  /** Damages the grid after a run, and returns what the checks find then. */
  async plant(): Promise<readonly Violation[]> {
    await Promise.all([...this.#workloads.values()].map(async (workload) => workload.plant?.()))
    return this.#checkWorkloads()
  }

  report(violations: readonly Violation[]): string {
    const lines = formatReport(this.#options.plan, this.#history.operations, violations)
    if (this.#keepsLogs) lines.push(`history and logs: ${this.#directory}`, `replay: ${this.#options.replay}`)
    return lines.join('\n')
  }

  async end(): Promise<void> {
    this.#clients.halt()
    try {
      this.#grid.saveLogs(this.#directory)
      writeFileSync(join(this.#directory, 'violations.json'), JSON.stringify(this.#violations, undefined, 2))
    } finally {
      await this.#grid.end()
    }
    if (!this.#keepsLogs) rmSync(this.#directory, { recursive: true })
  }

  get #keepsLogs(): boolean {
    return this.#violations.length > 0 || this.#options.keepsLogs === true
  }

  async #play(): Promise<void> {
    const { shape, episodes, soakMinutes } = this.#options.plan
    this.#say(`starting ${shape.name}; the history is in ${this.#directory}`)
    await this.#grid.start()
    // The trash and results are kept for days, so only a limit can end their growth within hours.
    if (soakMinutes !== undefined) await this.#grid.admin.roost('node', 'offer', '--disk', '600MiB')
    await this.#startWorkloads()
    await this.#requireService('before the faults')
    const [footprints, endMs] = [[] as Footprint[], this.#history.nowMs + (soakMinutes ?? Infinity) * 60_000]
    for (const episode of episodes) {
      if (this.#history.nowMs > endMs) break
      if (episode === 'roll') await this.#roll()
      else await this.#playEpisode(episode)
      if (soakMinutes === undefined) continue
      footprints.push(await measureFootprint(this.#grid.admin))
      this.#say(`${this.#grid.admin.name} uses ${JSON.stringify(footprints.at(-1))}`)
    }
    if (soakMinutes !== undefined) this.#violations.push(...checkFootprints(footprints))
    this.#grid.marks.hurry()
    await this.#grid.settle()
    // The final checks expect a copy of every chunk on this machine, whose store is full by now.
    if (soakMinutes !== undefined) await this.#grid.admin.roost('node', 'offer', '--disk', 'all')
    this.#say('healed')
    this.#violations.push(...(await this.#clients.finish()))
  }

  async #startWorkloads(): Promise<void> {
    const context = { seed: this.#options.plan.seed, grid: this.#grid, history: this.#history }
    // A larger grid has more clients, but no more processors.
    const slowdown = this.#grid.members.length / 3
    const prepared = Object.entries(WORKLOADS).map(async ([name, prepare]) => [name, await prepare(context)] as const)
    for (const [name, workload] of await Promise.all(prepared)) {
      this.#workloads.set(name, workload)
      for (const client of workload.clients)
        this.#clients.start(name, { ...client, pauseMs: client.pauseMs * slowdown })
    }
  }

  async #roll(): Promise<void> {
    await this.#requireService('before a rolling restart')
    for (const [victim, { name }] of this.#grid.members.entries()) {
      await this.#grid.settle()
      const sinceMs = this.#history.nowMs
      const cure = await this.#inject({ fault: 'down', victim, seconds: 0 })
      await cure()
      const meanwhile = this.#history.operations.filter(({ startMs }) => startMs > sinceMs)
      this.#violations.push(...checkBystanders(meanwhile, name))
    }
  }

  async #playEpisode(episode: Episode): Promise<void> {
    const { fault, seconds, second, isHasty } = episode
    const victim = this.#grid.members[episode.victim]!
    const isServer = this.#options.plan.shape.hasServer && victim === this.#grid.admin
    // Of two machines, either may have a group's only vote.
    const mustServe = FAULTS[fault].isTolerated && !isHasty && !isServer && this.#grid.members.length > 2
    await (isHasty ? sleep(HASTY_MS) : this.#grid.settle())
    const cure = await this.#inject(episode)
    // The fault lasts until the others have been served, however slow the host is.
    await sleep(seconds * 500)
    await Promise.all([
      sleep(seconds * 500),
      mustServe && this.#requireService(`during ${fault} ${victim.name}`, victim),
    ])
    if (!second) return cure()
    const cureSecond = await this.#inject(second)
    await sleep(second.overlapSeconds * 1_000)
    await cure()
    await sleep(second.seconds * 1_000)
    await cureSecond()
  }

  async #inject({ fault, victim, seconds }: Strike): Promise<() => Promise<void>> {
    const member = this.#grid.members[victim]!
    this.#say(`${fault} ${member.name}`)
    const cure = await FAULTS[fault].inject(member, this.#grid, seconds)
    return async () => {
      await cure()
      this.#say(`cured ${fault} ${member.name}`)
    }
  }

  async #requireService(when: string, victim?: Member): Promise<void> {
    const starved = await this.#clients.requireProgress(
      when,
      (client) => client.member !== victim && !client.needsOthers,
    )
    for (const { text } of starved) this.#say(text)
    this.#violations.push(...starved)
  }

  async #checkWorkloads(): Promise<Violation[]> {
    const violations: Violation[] = []
    await Promise.all(
      [...this.#workloads].map(async ([name, workload]) => {
        try {
          for await (const { kind, text } of workload.check()) violations.push({ kind: `${name}/${kind}`, text })
        } catch (thrown) {
          violations.push({ kind: `${name}/unreadable`, text: String(thrown) })
        }
        this.#history.note({ event: `checked ${name}`, atMs: this.#history.nowMs })
      }),
    )
    return violations
  }

  #say(event: string): void {
    const atMs = this.#history.nowMs
    this.#history.note({ event, atMs })
    this.#options.say?.(`${(atMs / 1_000).toFixed(0).padStart(4)} s  ${event}`)
  }
}
