import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { until, type Machine, type Outcome } from '../../support/machine.ts'

const CHECKOUT = join(import.meta.dirname, '../../..')

export interface Started {
  readonly child: ChildProcessWithoutNullStreams
  readonly ended: Promise<Outcome>
  /** Waits until stdout or stderr matches, and returns the first group. */
  printed(pattern: RegExp): Promise<string>
}

/** A folder in which a machine's user types commands. */
export class Project {
  readonly path: string
  readonly #env: NodeJS.ProcessEnv

  constructor({ home, env }: Machine, files: Readonly<Record<string, string | Uint8Array>> = {}) {
    this.path = mkdtempSync(join(home, 'project-'))
    this.#env = { ...env, PATH: `${CHECKOUT}:${env['PATH']}` }
    for (const [name, content] of Object.entries(files)) this.write(name, content)
  }

  write(name: string, content: string | Uint8Array): void {
    mkdirSync(dirname(join(this.path, name)), { recursive: true })
    writeFileSync(join(this.path, name), content)
  }

  read(name: string): string {
    return readFileSync(join(this.path, name), 'utf8')
  }

  sh(command: string): Promise<Outcome> {
    const { child, ended } = this.start('sh', '-c', command)
    child.stdin.end()
    return ended
  }

  start(...[program = '', ...args]: readonly string[]): Started {
    const child = spawn(program, args, { cwd: this.path, env: this.#env })
    onTestFinished(() => void child.kill())
    const output = { stdout: '', stderr: '' }
    child.stdin.on('error', () => {})
    for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (bytes) => (output[name] += bytes))
    const match = (pattern: RegExp): RegExpExecArray | null => pattern.exec(output.stdout + output.stderr)
    return {
      child,
      ended: once(child, 'close').then(([status]) => ({ status, ...output })),
      async printed(pattern) {
        await until(`it prints ${pattern}`, () => match(pattern) !== null).catch((cause: unknown) => {
          throw new Error(JSON.stringify(output), { cause })
        })
        return match(pattern)?.[1] ?? ''
      },
    }
  }
}
