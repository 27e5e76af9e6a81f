import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { ENTRY } from '../support/entry.ts'
import { Machine, until } from '../support/machine.ts'
import { stablePort } from '../support/machines.ts'

const DAY_MS = 86_400_000
const WAIT_MS = 120_000

export interface LabMachine {
  readonly name: string
  readonly machine: Machine
  daemon?: ChildProcess
}

/** One person's machines, on a shared clock that the test moves. Remembers every job and file that was acknowledged. */
export class Lab {
  readonly dir = mkdtempSync(join(tmpdir(), 'roost-year-'))
  readonly all: LabMachine[] = []
  readonly jobs = new Map<string, string>()
  readonly files: string[] = []
  day = 0

  constructor() {
    this.#writeClock()
  }

  get running(): LabMachine[] {
    return this.all.filter(({ daemon }) => daemon !== undefined)
  }

  /** Sets up a machine without starting its daemon. */
  async install(name: string, settings: Record<string, string> = {}): Promise<LabMachine> {
    const machine = new Machine({
      ...(await stablePort()),
      ROOST_NAME: name,
      ROOST_SOFTWARE: 'sh',
      ROOST_TEST_CLOCK: join(this.dir, 'clock'),
      NODE_OPTIONS: `--import=${new URL('moved-clock.js', import.meta.url)}`,
      ...settings,
    })
    machine.install(ENTRY)
    machine.configure('plugins: { aem: { users: false, keep: 400d } }')
    this.all.push({ name, machine })
    return this.all.at(-1)!
  }

  async start(node: LabMachine, ...flags: string[]): Promise<void> {
    node.daemon = await node.machine.up(...flags)
  }

  async stop(node: LabMachine, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await node.machine.kill(node.daemon!, signal)
    delete node.daemon
  }

  /** Waits until every running machine finds the stores of all the others. */
  async settle(): Promise<void> {
    const { running } = this
    for (const { name, machine } of running)
      await until(
        `${name} finds the other machines on day ${this.day}`,
        async () => (await machine.ask('/find', { where: 'FreeStore > 0' })).nodes.length === running.length,
        WAIT_MS,
      )
  }

  /** Moves all clocks ahead, and waits until the running daemons have renewed any certificates that ran low. */
  async pass(days: number): Promise<void> {
    this.day += days
    this.#writeClock()
    const nowMs = Date.now() + this.day * DAY_MS
    for (const { name, machine } of this.running)
      await until(`${name} has a current certificate on day ${this.day}`, async () => {
        const { wallMs, grid } = await machine.ask('/status')
        return wallMs >= nowMs && grid.certificateNotAfterMs > nowMs + 5 * DAY_MS
      })
  }

  /** Writes a file and runs a job, repeating requests that the grid rejects while it recovers. */
  async work({ machine }: LabMachine): Promise<void> {
    const name = `work-${this.files.length}-day-${this.day}`
    writeFileSync(join(machine.home, name), contentOf(name))
    await untilVolumeFound(machine)
    await until(`${name} is stored`, () => machine.json('fs', 'put', name, `lab:/${name}`), WAIT_MS)
    this.files.push(name)
    const id = await this.submit(machine, name)
    await untilDone(machine, id)
  }

  /** Submits a job that records each of its runs. */
  async submit(machine: Machine, name: string, description: object = {}): Promise<string> {
    const run = `echo ran >>${join(this.dir, name)}; echo ${name}`
    writeFileSync(join(machine.home, 'job.json'), JSON.stringify({ run, ...description }))
    const submit = async (): Promise<boolean> =>
      this.jobs.set(name, (await machine.json('submit', '--key', name, 'job.json')).id).has(name)
    await until(`${name} is accepted`, submit, WAIT_MS)
    return this.jobs.get(name)!
  }

  /** Checks from one machine that every file is intact, and that every job ran once and still has its output. */
  async verify({ machine }: LabMachine): Promise<void> {
    await untilVolumeFound(machine)
    const download = (): Promise<boolean> => {
      rmSync(join(machine.home, 'copy'), { recursive: true, force: true })
      return machine.json('fs', 'get', '-r', 'lab:/', 'copy')
    }
    await until('the volume is read', download, WAIT_MS)
    for (const name of this.files)
      expect(readFileSync(join(machine.home, 'copy', name), 'utf8') === contentOf(name), name).toBe(true)
    for (const [name, id] of this.jobs) {
      await untilDone(machine, id)
      expect(readFileSync(join(this.dir, name), 'utf8'), name).toBe('ran\n')
      expect(await machine.run('logs', id), name).toMatchObject({ status: 0, stdout: `${name}\n` })
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.all.map(({ machine }) => machine.end()))
    rmSync(this.dir, { recursive: true, force: true })
  }

  #writeClock(): void {
    writeFileSync(join(this.dir, 'clock.new'), String(this.day * DAY_MS))
    renameSync(join(this.dir, 'clock.new'), join(this.dir, 'clock'))
  }
}

/** Returns enough text that it is stored as an object, not inside the catalog. */
function contentOf(name: string): string {
  return `${name}\n`.repeat(10_000)
}

/** Waits for the volume's directory record, which is published again after the clocks have moved. */
function untilVolumeFound(machine: Machine): Promise<void> {
  return until('the volume is found', async () => (await machine.run('fs', 'ls', 'lab:/')).status === 0, WAIT_MS)
}

async function untilDone(machine: Machine, id: string): Promise<void> {
  try {
    await until(`job ${id} is done`, async () => (await machine.ask(`/aem/jobs/${id}`)).state === 'done', WAIT_MS)
  } catch (cause) {
    const { stdout, stderr } = await machine.run('events', id)
    throw new Error(`job ${id} is not done:\n${stdout}${stderr}`, { cause })
  }
}
