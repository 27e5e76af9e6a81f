import { execFile, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import type { Machine, Outcome } from '../../support/machine.ts'

const ROOT = join(import.meta.dirname, '../../..')

interface ShellOptions {
  readonly cwd: string
  readonly env?: NodeJS.ProcessEnv
  /** A command prefix, such as `ip netns exec NAME`. */
  readonly through?: readonly string[]
  readonly onSpawn?: ((child: ChildProcess) => void) | undefined
}

export function bash(script: string, { cwd, env, through = [], onSpawn }: ShellOptions): Promise<Outcome> {
  const [program = 'bash', ...words] = [...through, 'bash', '--norc', '-c', `exec </dev/null\n${script}`]
  return new Promise((resolve) => {
    const child = execFile(program, words, { cwd, env, timeout: 280_000 }, (_, stdout, stderr) =>
      resolve({ status: child.exitCode, stdout, stderr }),
    )
    onSpawn?.(child)
  })
}

/** Runs a script in a shell of this machine that has roost's Slurm commands. */
export function slurmShell(machine: Machine, script: string, options: ShellOptions): Promise<Outcome> {
  const env = { ...machine.env, USER: 'root', ...options.env }
  return bash(`PATH=${ROOT}:$PATH; eval "$(roost slurm env)"\n${script}`, { ...options, env })
}
