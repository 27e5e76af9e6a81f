import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { renameSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import type { Owner } from '../support/owners.ts'
import { contentsIn } from './differences.ts'
import { PROJECT } from './project.ts'

/** Catches a hang, and outlasts the longest outage on a busy machine. */
const COMMAND_MS_MAX = 300_000
const SIDES = ['local', 'grid'] as const
/** Fixed dates give both sides the same commits. */
export const GIT_DATES = { GIT_AUTHOR_DATE: '2020-01-01T00:00:00Z', GIT_COMMITTER_DATE: '2020-01-01T00:00:00Z' }

/** `saved` is an earlier state of the local copy. */
export type Side = (typeof SIDES)[number] | 'saved'

export interface Outcome {
  readonly status: number
  readonly stdout: Buffer
  readonly stderr: string
}

/** A user's two copies of the project. Commands see either at the same path, because builds record it. */
export class Desk {
  readonly #user: Owner
  #name = 'project'

  constructor(user: Owner) {
    this.#user = user
  }

  async create(): Promise<void> {
    for (const [path, content] of Object.entries(PROJECT)) this.#user.write(`grid/${this.#name}/${path}`, content)
    this.resynchronise()
    await this.edit(
      'git init -qb main --template= && git config user.name Alice && git config user.email a@example.org',
    )
    await this.edit('git add -A && git commit -qm Start')
  }

  folderOf(side: Side): string {
    return join(this.#user.home, side, this.#name)
  }

  /** Runs a program in one copy, and waits until it and its background processes have closed their output. */
  async run(side: Side, words: readonly string[], subfolder = '.'): Promise<Outcome> {
    const { home, asUser, env } = this.#user
    const bind = ['-m', 'sh', '-c', 'mount --bind "$0" grid && exec "$@"', side]
    const child = spawn(
      'unshare',
      [...bind, ...asUser, 'env', '-C', join(this.folderOf('grid'), subfolder), ...words],
      {
        cwd: home,
        env: { ...env, ...GIT_DATES, LANG: 'C.UTF-8' },
        stdio: ['ignore', 'pipe', 'pipe'],
        timeout: COMMAND_MS_MAX,
        killSignal: 'SIGKILL',
      },
    )
    const [stdout, stderr] = await Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'close')])
    return { stdout, stderr, status: child.exitCode ?? 128 + constants.signals[child.signalCode!] }
  }

  /** Does something by hand. Throws if it fails. */
  async edit(command: string, sides: readonly Side[] = SIDES): Promise<void> {
    for (const side of sides) {
      const { status, stderr } = await this.run(side, ['sh', '-c', command])
      if (status !== 0) throw new Error(`\`${command}\` failed in the ${side} copy: ${stderr}`)
    }
  }

  /** Returns a function that describes the present contents which are then neither in the folder nor among roost's previous versions. */
  watchContents(): () => string[] {
    const before = contentsIn(this.folderOf('grid'))
    return () => {
      const after = contentsIn(this.folderOf('grid'), join(this.#user.home, '.local/state/roost/displaced'))
      return [...before].flatMap(([content, path]) => (after.has(content) ? [] : `${path}: its old version is lost`))
    }
  }

  save(): void {
    this.#copy('local', 'saved')
  }

  /** Copies a file from the saved copy to the local one. */
  restore(path: string): void {
    execFileSync('cp', ['-a', join(this.folderOf('saved'), path), join(this.folderOf('local'), path)])
  }

  move(name: string): void {
    for (const side of SIDES) renameSync(this.folderOf(side), join(this.#user.home, side, name))
    this.#name = name
  }

  /** Makes the local copy equal to the other, which stays as roost left it. */
  resynchronise(): void {
    this.#copy('grid', 'local')
  }

  #copy(from: Side, to: Side): void {
    rmSync(join(this.#user.home, to), { recursive: true, force: true })
    execFileSync('cp', ['-a', from, to], { cwd: this.#user.home })
  }
}
