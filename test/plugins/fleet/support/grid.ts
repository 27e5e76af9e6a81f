import type { ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Writable } from 'node:stream'
import { afterAll, beforeAll, expect } from 'vitest'
import { runCommandLine } from '../../../../node/cli/index.ts'
import { builtInPlugins } from '../../../../node/main.ts'
import { ENTRY, VERSION } from '../../../support/entry.ts'
import { Machine, until, type Outcome } from '../../../support/machine.ts'

/** A machine with an owner and a home of its own. Its reboot command only writes to `~/reboots`. */
export class FleetMachine extends Machine {
  readonly name: string
  #daemon: ChildProcess | undefined

  constructor(name: string, { plugins, ...config }: { plugins?: object; [key: string]: unknown } = {}) {
    super({ ROOST_NAME: name, ROOST_USER_NAME: `owner-${name}` })
    this.name = name
    const all = { aem: { users: false }, ...plugins, fleet: { reboot: 'echo >>~/reboots' } }
    this.configure(JSON.stringify({ software: [], ...config, plugins: all }))
  }

  override async up(...args: string[]): Promise<ChildProcess> {
    return (this.#daemon = await super.up(...args))
  }

  async down(signal?: NodeJS.Signals): Promise<void> {
    if (this.#daemon) await this.kill(this.#daemon, signal)
  }

  /** Runs a command in this process, so paths must be absolute. `runWith` starts a real one. */
  override async run(...args: string[]): Promise<Outcome> {
    const texts = { stdout: '', stderr: '' }
    const into = (name: keyof typeof texts): Writable =>
      new Writable({ write: (bytes, _encoding, done) => done(void (texts[name] += bytes)) })
    const status = await runCommandLine(args, {
      stdout: into('stdout'),
      stderr: into('stderr'),
      entry: ENTRY,
      version: VERSION,
      env: this.env,
      builtInPlugins,
      runDaemon: () => expect.unreachable(),
      runSimulator: () => expect.unreachable(),
    })
    return { status, ...texts }
  }

  /** Writes files into a new directory, and returns its path. */
  directoryOf(files: Readonly<Record<string, string>>): string {
    const directory = mkdtempSync(join(this.home, 'files-'))
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true })
      writeFileSync(join(directory, path), text)
    }
    return directory
  }
}

/** Runs a grid for the tests of one file. The first machine's owner is its only admin. */
export function useFleet(machines: readonly FleetMachine[], enrolled = machines): void {
  beforeAll(async () => {
    const [admin, ...others] = machines as [FleetMachine, ...FleetMachine[]]
    await admin.up()
    const { ticket } = await admin.json('invite', '--uses', String(machines.length))
    await Promise.all(others.map((machine) => machine.up('--join', ticket)))
    for (const machine of enrolled) await machine.json('fleet', 'enroll', '--yes')
    for (const machine of machines) {
      await machine.untilAlive(machines.length)
      await until(`${machine.name} sees the enrollments`, async () => {
        const { nodes } = await machine.ask('/nodes')
        return nodes.filter((node: any) => node.attributes.Enrolled).length === enrolled.length
      })
    }
  }, 180_000)
  afterAll(async () => {
    await Promise.all(machines.map((machine) => machine.end()))
    expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  })
}
