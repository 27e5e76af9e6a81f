import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { isFinal } from '../../aem/protocol/index.ts'
import { ERROR_CODES } from '../../overlay/index.ts'
import { until } from '../support/machine.ts'
import { GIT_DATES, type Desk, type Outcome, type Side } from './desk.ts'
import { describe, differencesBetween, KEPT_COPY, stateOf, STDOUT, textOf, type State } from './differences.ts'
import type { Lab } from './lab.ts'
import type { Action, Refusal, Rerun, Scenario, Submission } from './scenarios.ts'

const REASONS: Readonly<Record<Refusal['type'], string>> = {
  conflict: 'both versions of a file that has changed here are kept, and the command fails',
  'other-branch': 'results for another branch wait, and the command fails',
}

interface Job {
  readonly id: string
  readonly submission: Submission
  /** The outcome of the local run, and the folder that it left. */
  readonly local: Outcome
  readonly left: State
}

/** Plays one scenario on both sides, an action at a time. It stops at the first fault, because later actions depend on earlier ones. */
export class ScenarioPlayer {
  /** The reason for each deliberate difference. */
  readonly deliberate: string[] = []
  /** The roost commands so far, with what they said. */
  transcript = ''
  readonly #lab: Lab
  readonly #desk: Desk
  readonly #actions: readonly Action[]
  readonly #jobs = new Map<string, Job>()

  constructor(lab: Lab, desk: Desk, { actions }: Scenario) {
    this.#lab = lab
    this.#desk = desk
    this.#actions = actions
  }

  get runsCount(): number {
    return this.#jobs.size
  }

  async play(): Promise<string[]> {
    const gates = this.#actions.flatMap((action) => (action.type === 'reach' ? action.gate : []))
    for (const gate of gates) this.#lab.close(gate)
    try {
      for (const [index, action] of this.#actions.entries()) {
        const faults = await this.#act(action).catch((thrown: unknown) => [String(thrown)])
        if (faults.length > 0) return [`action ${index + 1}: ${JSON.stringify(action)}`, ...faults]
      }
      return []
    } finally {
      for (const gate of gates) this.#lab.open(gate)
    }
  }

  async #act(action: Action): Promise<string[]> {
    switch (action.type) {
      case 'submit':
        return this.#submit(action)
      case 'rerun':
        return this.#rerun(action)
      case 'wait':
        return this.#wait(this.#jobs.get(action.job)!)
      case 'cancel':
        return this.#cancel(this.#jobs.get(action.job)!)
      case 'look':
        return this.#look(action.job, action.path)
      case 'get':
        return action.refusal ? this.#getRefused(action.job, action.refusal) : this.#get(action.job, action.isForced)
      case 'compare':
        return differencesBetween(this.#stateOf('local'), this.#stateOf('grid')).map(textOf)
      case 'edit':
        await this.#desk.edit(action.command)
        return []
      case 'reach':
        await this.#lab.arrival(action.gate, () => this.#haveAllEnded())
        return []
      case 'pass':
        this.#lab.open(action.gate)
        return []
    }
  }

  async #submit(submission: Submission): Promise<string[]> {
    const { job, command, worker, after } = submission
    if (this.#actions.some((action) => action.type === 'rerun' && action.isSame && action.of === job)) this.#desk.save()
    return this.#start(submission, submission, await this.#runLocally('local', submission), [
      ...['run', '--here', '--where', `Name == "${this.#lab.rolesFor(worker).worker.name}-pc"`],
      ...Object.entries({ ...GIT_DATES, MIDWAY: this.#lab.midway }).flatMap((pair) => ['--env', pair.join('=')]),
      ...(after ? ['--after', this.#jobs.get(after)!.id] : []),
      command,
    ])
  }

  /** Locally, `--same` is a run in a copy of the folder as it was, from which the user then takes what it wrote. */
  async #rerun(rerun: Rerun): Promise<string[]> {
    const { id, submission } = this.#jobs.get(rerun.of)!
    if (!rerun.isSame) return this.#start(rerun, submission, await this.#runLocally('local', submission), ['rerun', id])
    const before = this.#stateOf('saved')
    const local = await this.#runLocally('saved', submission)
    for (const { subject } of differencesBetween(before, this.#stateOf('saved'))) this.#desk.restore(subject)
    return this.#start(rerun, submission, local, ['rerun', '--same', id])
  }

  #runLocally(side: Side, { command, cancelledAt }: Submission): Promise<Outcome> {
    const midway = `cancel_at() { [ "$1" != "${cancelledAt}" ] || kill $$; }; MIDWAY=cancel_at`
    return this.#desk.run(side, ['bash', '-c', `${midway}; ${command}`])
  }

  async #start(
    { job, isAttached }: Submission | Rerun,
    submission: Submission,
    local: Outcome,
    [verb, ...words]: readonly string[],
  ): Promise<string[]> {
    const { lost, ...grid } = await this.#roost(verb!, ...(isAttached ? [] : ['--detach']), ...words)
    const id = isAttached ? await this.#lab.newestJob() : String(grid.stdout).trim()
    this.#jobs.set(job, { id, submission, local, left: this.#stateOf('local') })
    return isAttached ? [...lost, ...outcomeFaults(local, grid)] : statusFaults(0, grid.status)
  }

  async #wait({ id, local }: Job): Promise<string[]> {
    const { stdout } = await this.#roost('logs', '--follow', id)
    const { exitCode: status } = await this.#endOf(id)
    return outcomeFaults(local, { stdout, status })
  }

  async #cancel({ id, local }: Job): Promise<string[]> {
    const { status } = await this.#roost('cancel', id)
    const { stdout } = await this.#roost('logs', '--follow', id)
    const { state } = await this.#endOf(id)
    return [
      ...(state === 'cancelled' ? [] : [`the job is ${state}`]),
      ...outcomeFaults({ ...local, status: 0 }, { stdout, status }),
    ]
  }

  async #look(job: string, path: string): Promise<string[]> {
    const before = this.#stateOf('grid').get(path)
    const faults = await this.#get(job)
    return this.#stateOf('grid').get(path) === before ? [...faults, `${path} has not arrived`] : faults
  }

  async #get(job: string, isForced = false): Promise<string[]> {
    const { status, lost } = await this.#roost('get', this.#jobs.get(job)!.id, ...(isForced ? ['--force'] : []))
    return [...lost, ...statusFaults(0, status)]
  }

  /** Checks that roost has kept a version beside a file and has named it, and then deletes it. */
  #takeCopy(path: string, contents: string | undefined, notes: string): string[] {
    const state = this.#stateOf('grid')
    const copy = [...state.keys()].find((name) => name !== path && name.replace(KEPT_COPY, '') === path)
    if (copy === undefined || state.get(copy) !== contents) return [`${contents} is not kept beside ${path}`]
    rmSync(join(this.#desk.folderOf('grid'), copy))
    return notes.includes(`the job's version is ${copy}\n`) ? [] : [`${copy} is not reported`]
  }

  /** Checks that a fetch fails, says why, and leaves exactly what the rule demands. */
  async #getRefused(job: string, refusal: Refusal): Promise<string[]> {
    const before = this.#stateOf('grid')
    const { status, stderr, lost } = await this.#roost('get', this.#jobs.get(job)!.id)
    const after = this.#stateOf('grid')
    const faults = [...lost, ...statusFaults(ERROR_CODES.CONFLICT.exit, status)]
    if (refusal.type === 'other-branch') {
      if (!stderr.includes('ran on branch idea, but the folder is on branch main')) faults.push('no branch is named')
      faults.push(...differencesBetween(before, after).map(({ subject }) => `${subject} has changed on another branch`))
    } else {
      const { path, writer } = refusal
      if (after.get(path) !== before.get(path)) faults.push(`the folder's version of ${path} was replaced`)
      faults.push(...this.#takeCopy(path, this.#jobs.get(writer)!.left.get(path), stderr))
    }
    if (faults.length === 0) this.deliberate.push(REASONS[refusal.type])
    return faults
  }

  async #roost(...words: string[]): Promise<Outcome & { readonly lost: readonly string[] }> {
    const findLost = ['run', 'rerun', 'get'].includes(words[0]!) ? this.#desk.watchContents() : () => []
    const outcome = await this.#desk.run('grid', ['roost', ...words])
    this.transcript += `$ roost ${words[0]} ${words.at(-1)}\n${outcome.stderr}`
    return { ...outcome, lost: findLost() }
  }

  async #endOf(id: string): Promise<{ readonly state: string; readonly exitCode: number }> {
    await until(`job ${id} has ended`, async () => isFinal((await this.#lab.job(id)).state))
    return this.#lab.job(id)
  }

  async #haveAllEnded(): Promise<boolean> {
    const jobs = await Promise.all([...this.#jobs.values()].map(({ id }) => this.#lab.job(id)))
    return jobs.every(({ state }) => isFinal(state))
  }

  #stateOf(side: Side): State {
    return stateOf(this.#desk.folderOf(side))
  }
}

function statusFaults(expected: number, status: number): string[] {
  return status === expected ? [] : [`roost exited with ${status} instead of ${expected}`]
}

function outcomeFaults(local: Pick<Outcome, 'status' | 'stdout'>, grid: Pick<Outcome, 'status' | 'stdout'>): string[] {
  const stdout = { subject: STDOUT, local: describe(local.stdout), grid: describe(grid.stdout) }
  return [...statusFaults(local.status, grid.status), ...(stdout.local === stdout.grid ? [] : [textOf(stdout)])]
}
