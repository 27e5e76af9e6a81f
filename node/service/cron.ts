import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readSystemFile, runProgram } from '../../lib/common/index.ts'
import { RoostError, shellWord } from '../../overlay/index.ts'
import { LOG_NAME, PID_FILE } from '../data/index.ts'
import { isDaemon, listProcesses } from './processes.ts'
import { markerOf, type Service, type ServiceDefinition, type ServiceManager } from './service.ts'

const CRONTAB_MS_MAX = 30_000
/** How long a daemon may take to stop, or to lock its data directory. */
const CHANGE_MS_MAX = 30_000
const POLL_MS = 100
const CRON_PROGRAM = /^\S*\b(f|d)?crond?( |$)|^\S*busybox crond\b/

/**
 * Starts the daemon from an `@reboot` line in the user's crontab, on machines without systemd. The line runs a script,
 * which marks the service as installed. Nothing restarts the daemon after a crash.
 */
export const cron: ServiceManager = {
  paths: (service) => [scriptOf(service)],
  render: (service) => [script(service)],

  async problem() {
    const directories = (process.env['PATH'] ?? '').split(delimiter)
    if (!directories.some((directory) => existsSync(join(directory, 'crontab')))) return 'cron is not installed'
    const processes = listProcesses()
    // With hidepid, other users' processes are invisible.
    const seesAll = processes.some(({ pid }) => pid === 1)
    return seesAll && !processes.some(({ command }) => CRON_PROGRAM.test(command)) ? 'cron is not running' : undefined
  },

  async enable(service) {
    const lines = await readCrontab()
    if (!lines.includes(entryOf(service))) await writeCrontab([...lines, entryOf(service)])
  },

  async disable(service) {
    const lines = await readCrontab()
    if (lines.includes(entryOf(service))) await writeCrontab(lines.filter((line) => line !== entryOf(service)))
    await stop(service)
  },

  refresh: () => Promise.resolve(),

  async restart(service) {
    await stop(service)
    // The daemon must not depend on variables that it will lack after a reboot.
    const env = { PATH: '/usr/bin:/bin' }
    const child = spawn('/bin/sh', [scriptOf(service)], { detached: true, stdio: 'ignore', cwd: '/', env })
    child.unref()
    await waitUntil(() => (child.exitCode ?? child.signalCode) !== null || pidOf(service) !== undefined)
  },

  async state(service) {
    const pid = pidOf(service)
    const startsAt = (await readCrontab()).includes(entryOf(service)) ? 'boot' : 'never'
    return { state: pid === undefined ? 'stopped' : 'running', pid, startsAt, restartsCount: 0 }
  },
}

function script(service: ServiceDefinition): string {
  const { program, dataDir, env } = service
  const exports = Object.entries(env).flatMap(([name, value]) => (value ? `export ${name}=${shellWord(value)}` : []))
  const start = `exec ${shellWord(program)} up --service --data ${shellWord(dataDir)}`
  return [
    '#!/bin/sh',
    `# ${markerOf(service)}`,
    ...exports,
    `${start} >>${shellWord(join(dataDir, LOG_NAME))} 2>&1`,
    '',
  ].join('\n')
}

function scriptOf({ directory, name }: Service): string {
  return join(directory, `${name}.sh`)
}

function entryOf(service: Service): string {
  const path = scriptOf(service)
  // cron takes either for the end of the command, even within quotes.
  if (/[%\n]/.test(path))
    throw new RoostError('SERVICE_FAILED', `cron cannot run ${JSON.stringify(path)}`, {
      hint: 'set XDG_CONFIG_HOME to a directory without % or a line break in its path',
    })
  return `@reboot /bin/sh ${shellWord(path)}`
}

/** Returns the lines of the user's crontab. Throws if it cannot be read, so that it is never replaced unseen. */
async function readCrontab(): Promise<string[]> {
  const env = { ...process.env, LC_ALL: 'C' }
  const { failure, startError, stdout, stderr } = await runProgram('crontab', ['-l'], {
    env,
    timeoutMs: CRONTAB_MS_MAX,
  })
  if (failure) {
    // The second message is BusyBox's.
    if (startError?.code === 'ENOENT' || /no crontab for|can't open .*No such file/.test(stderr)) return []
    throw crontabError(stderr || `it ${failure}`)
  }
  return stdout === '' ? [] : stdout.replace(/\n$/, '').split('\n')
}

async function writeCrontab(lines: readonly string[]): Promise<void> {
  const input = lines.map((line) => `${line}\n`).join('')
  // The crontab was decoded as UTF-8, which has replaced any other bytes.
  if (input.includes('\uFFFD')) throw crontabError('your crontab is not in UTF-8')
  const { failure, stderr } = await runProgram('crontab', ['-'], { input, timeoutMs: CRONTAB_MS_MAX })
  if (failure) throw crontabError(stderr || `it ${failure}`)
}

function crontabError(reason: string): RoostError {
  return new RoostError('SERVICE_FAILED', `crontab failed: ${reason.split('\n')[0]}`, {
    hint: 'check that `crontab -e` works for you, or have a supervisor run `roost up --service`',
  })
}

/** Returns the data directory's daemon. Its pid file may be from before a reboot, so the command must match too. */
function pidOf({ dataDir }: Service): number | undefined {
  const pid = Number(readSystemFile(join(dataDir, PID_FILE)))
  const found = listProcesses().find((one) => one.pid === pid)
  return found && isDaemon(found) && found.command.endsWith(` --service --data ${dataDir}`) ? pid : undefined
}

async function stop(service: Service): Promise<void> {
  const pid = pidOf(service)
  if (pid === undefined) return
  const isGone = (): boolean => !listProcesses().some((one) => one.pid === pid)
  for (const signal of ['SIGTERM', 'SIGKILL']) {
    try {
      process.kill(pid, signal)
    } catch {
      // It has just exited.
    }
    if (await waitUntil(isGone)) return
  }
}

/** Returns whether a condition came to hold in time. */
async function waitUntil(holds: () => boolean): Promise<boolean> {
  for (const endMs = performance.now() + CHANGE_MS_MAX; performance.now() < endMs; await sleep(POLL_MS))
    if (holds()) return true
  return false
}
