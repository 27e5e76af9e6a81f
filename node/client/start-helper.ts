import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { DAEMON_NODE_FLAGS } from './start-daemon.ts'

/** The files of the process that serves the plain API outside the daemon, in the data directory. */
export const API_SOCKET_NAME = 'api.sock'
export const API_LOG_NAME = 'api.log'

/**
 * Runs a roost command in the background. Returns when it reports that it is ready, by a message or by closing its
 * channel, or when it has exited. It does not keep this process alive.
 */
export async function startHelper(
  { entry, env }: { readonly entry: string; readonly env: NodeJS.ProcessEnv },
  args: readonly string[],
  logFile: string,
): Promise<ChildProcess> {
  const { spawn } = process.getBuiltinModule('node:child_process')
  const log = openSync(logFile, 'w', 0o600)
  const child = spawn(process.execPath, [...DAEMON_NODE_FLAGS, entry, ...args], {
    detached: true,
    stdio: ['ignore', log, log, 'ipc'],
    env,
    cwd: '/',
  })
  closeSync(log)
  await new Promise((settle) => child.once('message', settle).once('disconnect', settle).on('error', settle))
  child.unref()
  child.channel?.unref()
  return child
}
