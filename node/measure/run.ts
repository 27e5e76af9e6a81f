import { execFile } from 'node:child_process'

/** A program that prints more than this is killed. */
const OUTPUT_BYTES_MAX = 65_536

/** Runs a program and returns its stdout and stderr, or undefined if it is missing, fails or times out. */
export function run(
  program: string,
  args: readonly string[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const child = execFile(
      program,
      args,
      { timeout: timeoutMs, signal, killSignal: 'SIGKILL', maxBuffer: OUTPUT_BYTES_MAX, cwd: '/' },
      (error, stdout, stderr) => resolve(error ? undefined : stdout + stderr),
    )
    child.stdin?.end()
  })
}
