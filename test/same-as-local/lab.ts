import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../support/machine.ts'
import { OwnersGrid, type Owner } from '../support/owners.ts'
import type { Victim } from './day.ts'

const ARRIVAL_MS_MAX = 300_000

/** The machines of three members, with default settings, and a shared directory through which a job is held midway. */
export class Lab {
  readonly grid: OwnersGrid
  readonly #gate = mkdtempSync(join(tmpdir(), 'roost-gate-'))
  /** The command that blocks a job during `hold`. */
  readonly midway = `sh ${this.#gate}/wait`

  constructor(build: string | undefined) {
    this.grid = new OwnersGrid(build)
  }

  async start(): Promise<Owner> {
    chmodSync(this.#gate, 0o777)
    const script = `cd ${this.#gate}; touch arrived 2>/dev/null; while [ -e closed ]; do sleep 0.2; done`
    writeFileSync(join(this.#gate, 'wait'), script)
    const submitter = await this.grid.add('alice')
    for (const name of ['bob', 'carol']) await (await this.grid.add(name)).json('node', 'share', this.#gate, '--write')
    return submitter
  }

  rolesFor(worker: number): Record<Victim, Owner> {
    const [submitter, ...others] = this.grid.owners
    return { submitter: submitter!, worker: others[worker]!, bystander: others[1 - worker]! }
  }

  /** Starts a run, and calls `meanwhile` if it gets midway. `arrival` waits until another attempt gets there. */
  async hold<Result>(
    start: () => Promise<Result>,
    meanwhile: (arrival: () => Promise<void>) => Promise<void>,
  ): Promise<Result> {
    const [arrived, closed] = [join(this.#gate, 'arrived'), join(this.#gate, 'closed')]
    let hasEnded = false
    const arrival = async (): Promise<void> => {
      await until('the job is midway', () => hasEnded || existsSync(arrived), ARRIVAL_MS_MAX)
      rmSync(arrived, { force: true })
    }
    rmSync(arrived, { force: true })
    writeFileSync(closed, '')
    const running = start().finally(() => (hasEnded = true))
    try {
      await arrival()
      if (!hasEnded) await meanwhile(arrival)
    } finally {
      rmSync(closed)
    }
    return running
  }

  /** Freezes a daemon, which looks like a broken link to the others. Its jobs go on. */
  async interrupt({ daemon }: Owner, seconds: number): Promise<void> {
    daemon!.kill('SIGSTOP')
    await sleep(seconds * 1_000)
    daemon!.kill('SIGCONT')
  }

  async restart(owner: Owner): Promise<void> {
    await owner.kill(owner.daemon!)
    await this.grid.start(owner)
  }

  /** Takes back the machine on which the latest job runs, until the job has arrived on another. */
  async evict(arrival: () => Promise<void>): Promise<void> {
    const { units } = await this.grid.owners[0]!.json('show', '@last')
    const owner = this.grid.owners.find(({ id }) => id === units[0].node)!
    await owner.json('node', 'pause', '--move-after', '0')
    await arrival()
    await owner.json('node', 'resume')
  }

  async end(): Promise<void> {
    await this.grid.end()
    rmSync(this.#gate, { recursive: true })
  }
}
