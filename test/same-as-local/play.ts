import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Run, Step } from './day.ts'
import { Desk, GIT_DATES, type Outcome, type Side } from './desk.ts'
import {
  describe,
  differencesBetween,
  KEPT_COPY,
  reasonFor,
  stateOf,
  STATUS,
  STDOUT,
  textOf,
  type Difference,
  type State,
} from './differences.ts'
import { Lab } from './lab.ts'
import { ScenarioPlayer } from './scenario-player.ts'
import type { Scenario } from './scenarios.ts'

const DIFFERENCES_SHOWN_MAX = 8
const NOTES_CHARS_MAX = 2_000

export interface PlayOptions {
  /** A built checkout to test instead of this one. */
  readonly build?: string | undefined
  readonly say?: (line: string) => void
}

export interface DayReport {
  runsCount: number
  /** How often each deliberate difference occurred. */
  readonly deliberate: Record<string, number>
  readonly faults: string[]
}

/**
 * Plays a working day locally and through `run --here`, and compares the folder, stdout and exit code after each run.
 * After a difference the folders are made equal again, so that one fault does not hide the next.
 */
export async function playDay(steps: readonly Step[], options: PlayOptions = {}): Promise<DayReport> {
  const lab = new Lab(options.build)
  try {
    const desk = new Desk(await lab.start())
    await desk.create()
    const player = new Player(lab, desk)
    const { faults } = player.report
    for (const [index, step] of steps.entries()) {
      const title = `step ${index + 1}: ${JSON.stringify(step)}`
      options.say?.(step.type === 'scenario' ? `step ${index + 1}: ${step.kind}` : title)
      const lines = await player.play(step).catch((thrown: unknown) => [String(thrown)])
      if (lines.length > 0) faults.push([title, ...lines].join('\n  '))
    }
    faults.push(...lab.grid.owners.flatMap(({ uncaught }) => uncaught))
    return player.report
  } finally {
    await lab.end()
  }
}

/** What one side made of a run. */
interface Played {
  readonly midway: State
  readonly end: State
  readonly notes: string
}

class Player {
  readonly report: DayReport = { runsCount: 0, deliberate: {}, faults: [] }
  readonly #lab: Lab
  readonly #desk: Desk

  constructor(lab: Lab, desk: Desk) {
    this.#lab = lab
    this.#desk = desk
  }

  /** Plays a step on both sides, and describes its faults. */
  async play(step: Step): Promise<string[]> {
    if (step.type === 'run') return this.#playRun(step)
    if (step.type === 'scenario') return this.#playScenario(step)
    if (step.type === 'edit') await this.#desk.edit(step.command)
    else if (step.type === 'clock')
      await Promise.all(step.machines.map((machine) => this.#lab.moveClock(machine, step.seconds)))
    else this.#desk.move(step.to)
    return []
  }

  /** Also checks that a run destroys no bytes, unless the user edits files meanwhile. */
  async #playRun(run: Run): Promise<string[]> {
    const findLost = run.midway?.some(({ type }) => type === 'edit') ? () => [] : this.#desk.watchContents()
    const [local, grid] = [await this.#playLocally(run), await this.#playOnGrid(run)]
    return [...findLost().slice(0, DIFFERENCES_SHOWN_MAX), ...this.#compare(run, local, grid)]
  }

  async #playScenario(scenario: Scenario): Promise<string[]> {
    const { deliberate } = this.report
    const player = new ScenarioPlayer(this.#lab, this.#desk, scenario)
    const faults = await player.play()
    this.report.runsCount += player.runsCount
    for (const reason of player.deliberate) deliberate[reason] = (deliberate[reason] ?? 0) + 1
    if (faults.length === 0) return []
    await this.#desk.edit(`find . -name '*.roost-*' -delete; git switch -qf main; git branch -qD idea || true`, [
      'grid',
    ])
    this.#desk.resynchronise()
    return [
      ...faults.slice(0, DIFFERENCES_SHOWN_MAX),
      'roost said:',
      ...player.transcript.slice(-NOTES_CHARS_MAX).split('\n'),
    ]
  }

  #compare(run: Run, local: Played, grid: Played): string[] {
    const { deliberate } = this.report
    this.report.runsCount++
    // A look shows what the job has written so far. Its deletions apply only at the end.
    const faults: Difference[] = differencesBetween(local.midway, grid.midway)
      .filter((difference) => difference.local !== undefined)
      .map((difference) => ({ ...difference, subject: `${difference.subject} (midway)` }))
    const differences = differencesBetween(local.end, grid.end)
    for (const difference of differences) {
      const reason = reasonFor(difference, grid.notes, run)
      if (reason === undefined) faults.push(difference)
      else deliberate[reason] = (deliberate[reason] ?? 0) + 1
      if (KEPT_COPY.test(difference.subject))
        rmSync(join(this.#desk.folderOf('grid'), difference.subject), { recursive: true, force: true })
    }
    if (differences.length > 0) this.#desk.resynchronise()
    if (faults.length === 0) return []
    return [
      ...faults.slice(0, DIFFERENCES_SHOWN_MAX).map(textOf),
      `${faults.length} in all; roost said:`,
      ...grid.notes.slice(-NOTES_CHARS_MAX).split('\n'),
    ]
  }

  async #playLocally(run: Run): Promise<Played> {
    const { command, elementsCount, subfolder, midway: incidents = [] } = run
    const sweep = `for i in $(seq ${elementsCount}); do ROOST_ARRAY_INDEX=$i bash -c "$0" || exit; done`
    const words = ['env', `MIDWAY=${this.#lab.midway}`, 'bash', '-c', ...(elementsCount ? [sweep] : []), command]
    let midway: State = new Map()
    const outcome = await this.#lab.hold(
      () => this.#desk.run('local', words, subfolder),
      async () => {
        if (incidents.some(({ type }) => type === 'look')) midway = this.#stateOf('local', 0)
      },
    )
    // A job has the folder as it was submitted, so an edit during the run is like one just after a local run.
    for (const incident of incidents) if (incident.type === 'edit') await this.#desk.edit(incident.command, ['local'])
    return { midway, end: this.#endOf('local', run, outcome), notes: outcome.stderr }
  }

  async #playOnGrid(run: Run): Promise<Played> {
    const roles = this.#lab.rolesFor(run.worker)
    let midway: State = new Map()
    let notes = ''
    const roost = async (...words: string[]): Promise<Outcome> => {
      const outcome = await this.#desk.run('grid', ['roost', ...words], run.subfolder)
      notes += outcome.stderr
      return outcome
    }
    const outcome = await this.#lab.hold(
      () => this.#submit(run, roost),
      async (arrival) => {
        await sleep(run.settleMs)
        for (const incident of run.midway ?? [])
          if (incident.type === 'edit') await this.#desk.edit(incident.command, ['grid'])
          else if (incident.type === 'outage') await this.#lab.interrupt(roles[incident.of], incident.seconds)
          else if (incident.type === 'restart') await this.#lab.restart(roles[incident.of])
          else if (incident.type === 'move') await this.#lab.evict(arrival)
          else midway = this.#stateOf('grid', (await roost('get', '@last')).status)
      },
    )
    return { midway, end: this.#endOf('grid', run, outcome), notes }
  }

  async #submit(run: Run, roost: (...words: string[]) => Promise<Outcome>): Promise<Outcome> {
    const { worker, submitter } = this.#lab.rolesFor(run.worker)
    const moves = run.midway?.some(({ type }) => type === 'move')
    const flags = [
      ...[
        '--here',
        '--where',
        moves || run.elementsCount ? `Name != "${submitter.name}-pc"` : `Name == "${worker.name}-pc"`,
      ],
      ...Object.entries({ ...GIT_DATES, MIDWAY: this.#lab.midway }).flatMap((pair) => ['--env', pair.join('=')]),
      ...(run.elementsCount ? ['--array', `1-${run.elementsCount}`] : []),
      ...(run.flags ?? []),
    ]
    if (run.failsFirst) {
      await roost('run', '--detach', ...flags, '--env', 'FAILS=2', run.command)
      await roost('wait', '@last')
      const repeated = await roost('rerun', '@last', '--failed', '--env', 'FAILS=')
      return { ...repeated, status: repeated.status || (await roost('get', '@last')).status }
    }
    if (!run.isDetached) return roost('run', ...flags, run.command)
    const submitted = await roost('run', '--detach', ...flags, run.command)
    if (submitted.status !== 0) return submitted
    const ended = await roost('wait', '@last')
    const logs = moves ? [await roost('logs', '@last', '--attempt', '1')] : []
    logs.push(await roost('logs', '@last'))
    const all = [ended, ...logs, await roost('get', '@last')]
    const status = ended.status || Number(all.some((one) => one.status !== 0))
    return { ...ended, status, stdout: Buffer.concat(logs.map(({ stdout }) => stdout)) }
  }

  #stateOf(side: Side, status: number): State {
    return new Map([[STATUS, String(status)], ...stateOf(this.#desk.folderOf(side))])
  }

  #endOf(side: Side, { elementsCount }: Run, { status, stdout }: Outcome): State {
    // The elements of a sweep run in any order.
    const output = elementsCount ? Buffer.from(String(stdout).split('\n').sort().join('\n')) : stdout
    return new Map([[STDOUT, describe(output)], ...this.#stateOf(side, status)])
  }
}
