import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ENTRY } from '../../support/entry.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

export interface Ended {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface CommandOptions {
  readonly env?: Readonly<Record<string, string>>
  readonly nodeArgs?: readonly string[]
  readonly input?: string
  /** Runs the TypeScript sources even if the tests use the bundle. */
  readonly isFromSource?: boolean
}

/** Runs the CLI with these arguments, without inheriting any roost settings from the environment. */
export function roost(
  args: readonly string[],
  { env = {}, nodeArgs = [], input = '', isFromSource = false }: CommandOptions = {},
): Promise<Ended> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(ROOST_|XDG_|VITEST|NODE_)/.test(name))
  const child = spawn(process.execPath, [...nodeArgs, isFromSource ? `${ROOT}roost.ts` : ENTRY, ...args], {
    cwd: ROOT,
    env: { ...Object.fromEntries(inherited), ...env },
    stdio: ['pipe', 'pipe', 'pipe'],
  })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text))
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text))
  child.stdin.end(input)
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (status) => resolve({ status, stdout, stderr }))
  })
}
