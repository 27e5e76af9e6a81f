import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../support/machine.ts'
import { OwnersGrid, type Owner } from '../support/owners.ts'
import type { Victim } from './day.ts'

const ARRIVAL_MS_MAX = 300_000
const NAMES = ['alice', 'bob', 'carol']
const PRELOADS = ['same-as-local/moved-file-times.js', 'year/moved-clock.js']
/** Subtracts seconds from the modification times below the current directory, to the nanosecond. A daemon may delete files meanwhile. */
const BACKDATE = `import contextlib, os, sys
for path in [os.path.join(root, name) for root, _, names in os.walk(".") for name in names]:
    with contextlib.suppress(FileNotFoundError):
        time = os.lstat(path).st_mtime_ns - int(sys.argv[1]) * 10**9
        os.utime(path, ns=(time, time), follow_symlinks=False)`

/** The machines of three members, with default settings, and a shared directory through which a job is held midway. */
export class Lab {
  readonly grid: OwnersGrid
  readonly #gate = mkdtempSync(join(tmpdir(), 'roost-gate-'))
  readonly #offsetsS = NAMES.map(() => 0)
  /** The command that blocks a job while the gate in its argument is closed. `hold` uses the gate without a name. */
  readonly midway = `sh ${this.#gate}/wait`

  constructor(build: string | undefined) {
    this.grid = new OwnersGrid(build)
  }

  async start(): Promise<Owner> {
    const { installed } = this.grid
    chmodSync(this.#gate, 0o777)
    const script = `cd ${this.#gate}; touch arrived$1 2>/dev/null; while [ -e closed$1 ]; do sleep 0.2; done`
    writeFileSync(join(this.#gate, 'wait'), script)
    for (const path of PRELOADS) cpSync(join(import.meta.dirname, '..', path), join(installed, path))
    for (const [machine, name] of NAMES.entries()) {
      const settings = {
        ROOST_TEST_CLOCK: this.#writeClock(machine),
        NODE_OPTIONS: `--import=${join(installed, PRELOADS[0]!)}`,
      }
      const owner = await this.grid.add(name, { settings })
      if (machine > 0) await owner.json('node', 'share', this.#gate, '--write')
    }
    return this.grid.owners[0]!
  }

  close(gate: string): void {
    rmSync(join(this.#gate, `arrived${gate}`), { force: true })
    writeFileSync(join(this.#gate, `closed${gate}`), '')
  }

  open(gate: string): void {
    rmSync(join(this.#gate, `closed${gate}`), { force: true })
  }

  /** Waits until a job gets to a gate, or none will. */
  async arrival(gate: string, hasEnded: () => boolean | Promise<boolean>): Promise<void> {
    const arrived = join(this.#gate, `arrived${gate}`)
    await until('the job is midway', () => existsSync(arrived) || hasEnded(), ARRIVAL_MS_MAX)
    rmSync(arrived, { force: true })
  }

  job(id: string): Promise<any> {
    return this.grid.owners[0]!.ask(`/aem/jobs/${id}`)
  }

  async newestJob(): Promise<string> {
    return (await this.grid.owners[0]!.ask('/aem/jobs?all=true')).jobs[0].id
  }

  /** Moves a machine's clock ahead, and waits until its daemon has noticed. */
  async moveClock(machine: number, seconds: number): Promise<void> {
    // The existing files must keep the times that roost sees (moved-file-times.js), also in a worker's spare copies.
    execFileSync('python3', ['-c', BACKDATE, String(seconds)], { cwd: this.grid.owners[machine]!.home })
    this.#offsetsS[machine]! += seconds
    this.#writeClock(machine)
    const nowMs = Date.now() + this.#offsetsS[machine]! * 1_000
    await until('the clock has moved', async () => (await this.grid.owners[machine]!.ask('/status')).wallMs >= nowMs)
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
    let hasEnded = false
    const arrival = (): Promise<void> => this.arrival('', () => hasEnded)
    this.close('')
    const running = start().finally(() => (hasEnded = true))
    try {
      await arrival()
      if (!hasEnded) await meanwhile(arrival)
    } finally {
      this.open('')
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

  /** Returns the path of the file. */
  #writeClock(machine: number): string {
    const file = join(this.grid.installed, `clock-${machine}`)
    writeFileSync(`${file}.new`, String(this.#offsetsS[machine]! * 1_000))
    renameSync(`${file}.new`, file)
    return file
  }
}
