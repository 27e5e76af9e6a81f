import { runProgram, type ProgramResult } from '../../../../lib/common/index.ts'

const SSH_FAILED = 255
const SSH_OPTIONS = [
  'BatchMode=yes',
  'ConnectTimeout=30',
  'ServerAliveInterval=15',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
]
/** Separates a script's output from whatever the login shell prints. */
export const MARK = '--- roost deploy'

/** Runs a command line on a machine, and returns its output. If it fails, throws an error with the reason in one line. */
export type Shell = (command: string, input: string | Uint8Array, timeoutMs: number) => Promise<string>

export function sshShell(
  destination: string,
  { configFile, signal }: { readonly configFile: string | undefined; readonly signal: AbortSignal },
): Shell {
  const options = ['-T', ...(configFile ? ['-F', configFile] : []), ...SSH_OPTIONS.map((option) => `-o${option}`)]
  return async (command, input, timeoutMs) => {
    const result = await runProgram('ssh', [...options, '--', destination, command], { input, timeoutMs, signal })
    if (!result.failure) return result.stdout
    const advice = result.status === SSH_FAILED ? `; \`ssh ${destination} true\` must work without a prompt` : ''
    throw new Error(reasonOf('ssh', result) + advice)
  }
}

/** Returns a shell on this machine. Its commands have their own process group, so Ctrl-C does not reach them. */
export function localShell(env: NodeJS.ProcessEnv): Shell {
  return async (command, input, timeoutMs) => {
    const result = await runProgram('sh', ['-c', command], { input, timeoutMs, env })
    if (result.failure) throw new Error(reasonOf('it', result))
    return result.stdout
  }
}

function reasonOf(subject: string, { failure, status, stderr }: ProgramResult): string {
  return (status !== undefined && summarise(afterMark(stderr))) || `${subject} ${failure}`
}

export function afterMark(text: string): string {
  const start = text.indexOf(`${MARK}\n`)
  return start === -1 ? text : text.slice(start + MARK.length + 1)
}

/** Turns the end of a program's stderr, or roost's JSON error, into one line. */
export function summarise(stderr: string): string {
  const lines = stderr.trim().split(/\s*\n/)
  try {
    const { message, hint } = JSON.parse(lines.at(-1) ?? '') as { message: string; hint: string }
    return `${message}; ${hint}`
  } catch {
    return lines.slice(-3).join('; ')
  }
}
