import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { shellCommand } from '../../../lib/common/shell/index.ts'
import { setTimeout as delay } from 'node:timers/promises'

/** The time between SIGTERM and SIGKILL. */
const GRACE_SECONDS = 5
/** How long to wait for more output if a background process keeps the pipe open. */
const LINGER_MS = 200

/**
 * Runs its arguments next to a watcher, which ends the process group if descriptor 3 closes without a line. A daemon that is
 * killed thus leaves no command behind that runs without a timeout.
 */
const WRAPPER = `(trap '' TERM; { read -r _ <&3 || { kill 0; sleep ${GRACE_SECONDS}; kill -9 0; }; } >/dev/null &)
exec "$@" 2>&1 3<&-`

interface ShellOptions {
  readonly signal: AbortSignal
  write(bytes: Uint8Array): void
}

/**
 * Runs a script in `/` and returns its exit status, which is 128 plus the number of a fatal signal. Processes that it
 * leaves in the background keep running. If `signal` aborts, this ends its process group and throws the reason.
 */
export async function runShell(
  script: string,
  { write, signal }: ShellOptions,
  env: NodeJS.ProcessEnv,
): Promise<number> {
  signal.throwIfAborted()
  const child = spawn('/bin/sh', ['-c', WRAPPER, 'sh', ...shellCommand(script)], {
    cwd: '/',
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore', 'pipe'],
  })
  await once(child, 'spawn')
  const [output, watcher] = [child.stdout as Socket, child.stdio[3] as Socket]
  for (const socket of [output, watcher]) socket.on('error', () => {}).resume()
  const closed = new Promise((resolve) => output.on('data', write).once('close', resolve))
  const exited = new Promise((resolve) => child.once('exit', resolve))
  const kill = (name: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, name)
    } catch {
      // The group has already ended.
    }
  }
  try {
    const [status, name] = (await once(child, 'exit', { signal })) as [number | null, NodeJS.Signals]
    await Promise.race([closed, delay(LINGER_MS)])
    return status ?? 128 + constants.signals[name]
  } catch {
    kill('SIGTERM')
    await Promise.race([Promise.all([closed, exited]), delay(GRACE_SECONDS * 1_000, undefined, { ref: false })])
    kill('SIGKILL')
    throw signal.reason
  } finally {
    watcher.end('\n')
    // Keep reading, so that a background process neither blocks nor gets SIGPIPE.
    output.off('data', write).resume().unref()
  }
}
