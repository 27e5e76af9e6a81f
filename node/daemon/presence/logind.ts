// Delays a suspend or shutdown until the daemon is ready for it, with a delay lock as in org.freedesktop.login1(5).
// Helper programs hold the lock and watch the bus, because Node.js cannot receive a file descriptor over D-Bus. Each
// ends when its stdin closes, and so never outlives the daemon.
import { spawn, type ChildProcessWithoutNullStreams as Helper } from 'node:child_process'
import { createInterface } from 'node:readline'
import { backoffMs, type Log } from '../../../overlay/index.ts'
import { showMarker } from './marker.ts'

const INHIBIT = "systemd-inhibit --mode=delay --who=roost --why='Handing over to other machines'"
/** Two locks, because for a combined one logind asks polkit for a right that only a user with a session has. */
const LOCK = `exec ${INHIBIT} --what=sleep ${INHIBIT} --what=shutdown cat`
const MONITOR = `exec 3<&0; (read -r _ <&3; kill 0) >&- 2>&- &
  command -v gdbus >/dev/null && exec gdbus monitor --system --dest org.freedesktop.login1 --object-path /org/freedesktop/login1
  exec dbus-monitor --system type=signal,sender=org.freedesktop.login1,path=/org/freedesktop/login1`
/** Matches the last line of gdbus, or the last two lines of dbus-monitor. */
const SIGNAL =
  /(?:Manager\.|\(null destination\).* member=)PrepareFor(Sleep|Shutdown)(?: \(|\n +boolean )(true|false)(?:,\))?$/

/** A machine that has been awake this long after an announcement has missed the signal that ends it. */
const PREPARED_MS_MAX = 300_000
const RETRY_MS_MIN = 1_000
const RETRY_MS_MAX = 3_600_000

export interface PowerListener {
  /** The lock is released when this settles. */
  prepare(event: 'sleep' | 'shutdown'): Promise<void>
  resume(): Promise<void>
}

export class Logind {
  readonly #listener: PowerListener
  readonly #log: Pick<Log, 'warn'>
  readonly #env: NodeJS.ProcessEnv
  readonly #helpers = new Set<Helper>()
  #lock: Helper | undefined
  #failuresCount = 0
  #retryTimer: NodeJS.Timeout | undefined
  #resumeTimer: NodeJS.Timeout | undefined

  constructor(listener: PowerListener, log: Pick<Log, 'warn'>, env: NodeJS.ProcessEnv = process.env) {
    this.#listener = listener
    this.#log = log
    this.#env = env
    this.#connect()
  }

  stop(): void {
    clearTimeout(this.#resumeTimer)
    this.#disconnect()
  }

  #connect(): void {
    // Without the monitor, the lock would delay every suspend for nothing.
    const monitor = this.#spawn(MONITOR, () => this.#disconnect())
    let previous = ''
    createInterface(monitor.stdout).on('line', (line) => {
      const [, name, value] = SIGNAL.exec(`${previous}\n${line}`) ?? []
      previous = line
      if (!name || !this.#helpers.has(monitor)) return
      if (value === 'true') this.#prepare(name === 'Sleep' ? 'sleep' : 'shutdown')
      else this.#resume()
    })
    this.#takeLock()
  }

  #takeLock(): void {
    this.#lock = this.#spawn(LOCK).on('close', showMarker('lock', this.#log))
  }

  #disconnect(): void {
    clearTimeout(this.#retryTimer)
    for (const helper of this.#helpers) this.#end(helper)
  }

  #prepare(event: 'sleep' | 'shutdown'): void {
    const lock = this.#lock
    clearTimeout(this.#resumeTimer)
    this.#resumeTimer = setTimeout(() => this.#resume(), PREPARED_MS_MAX).unref()
    const hideMarker = event === 'sleep' ? showMarker('preparing', this.#log) : undefined
    void this.#listener
      .prepare(event)
      .catch((error: unknown) => this.#log.warn({ error, event }, 'failed to prepare for going away'))
      .finally(() => {
        hideMarker?.()
        this.#end(lock)
      })
  }

  #resume(): void {
    clearTimeout(this.#resumeTimer)
    this.#end(this.#lock)
    if (this.#helpers.size > 0) this.#takeLock()
    this.#listener.resume().catch((error: unknown) => this.#log.warn({ error }, 'failed to resume after waking'))
  }

  /** Starts a helper in its own process group. If it fails, both helpers are started again later. */
  #spawn(script: string, onFailure?: () => void): Helper {
    const helper = spawn('/bin/sh', ['-c', script], { env: this.#env, detached: true })
    let problem = ''
    const fail = (): void => {
      if (!this.#helpers.delete(helper)) return
      onFailure?.()
      if (this.#failuresCount === 0)
        this.#log.warn({ problem }, 'cannot delay suspend and shutdown through logind; will retry')
      clearTimeout(this.#retryTimer)
      this.#retryTimer = setTimeout(
        () => {
          this.#disconnect()
          this.#connect()
        },
        backoffMs(this.#failuresCount++, RETRY_MS_MIN, RETRY_MS_MAX),
      ).unref()
    }
    helper.on('error', fail).on('close', fail)
    helper.stderr.on('data', (chunk: Buffer) => (problem = chunk.toString().trim()))
    this.#helpers.add(helper)
    return helper
  }

  #end(helper: Helper | undefined): void {
    if (helper && this.#helpers.delete(helper)) helper.stdin.destroy()
  }
}
