// Keeps the machine awake while jobs run, with a block lock as in org.freedesktop.login1(5). As in logind.ts, a helper
// holds the lock until its stdin closes. It takes no `idle` lock, which would make the machine look busy to its owner's
// condition.
import { spawn, type ChildProcessWithoutNullStreams as Helper } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { stayAwakeFile } from '../../data/index.ts'

const LOCK = ['--what=sleep', '--mode=block', '--who=roost', '--why=Running jobs', 'cat']
/** How long the lock outlasts the last job, so that the machine does not suspend between two jobs. */
const LINGER_MS = 30_000

export interface MachineActivity {
  readonly nowMs: number
  readonly unitsCount: number
  /** Whether all jobs are suspended for the owner, and so gain nothing from the lock. */
  readonly isPaused: boolean
}

export class WakeLock {
  readonly #env: NodeJS.ProcessEnv
  #helper: Helper | undefined
  #busyAtMs = -Infinity

  constructor(env: NodeJS.ProcessEnv = process.env) {
    this.#env = env
  }

  /** Takes or releases the lock. Only an owner who has asked for it gets one. Rejects if logind refuses. */
  async update({ nowMs, unitsCount, isPaused }: MachineActivity): Promise<void> {
    if (unitsCount > 0 && !isPaused) this.#busyAtMs = nowMs
    const consent = join(this.#env['ROOST_SIGNS_DIR'] || '/', stayAwakeFile(process.getuid?.() ?? 0))
    const isWanted = !isPaused && nowMs - this.#busyAtMs < LINGER_MS && existsSync(consent)
    if (!isWanted) this.release()
    else if (!this.#helper) await this.#take()
  }

  release(): void {
    this.#helper?.stdin.destroy()
    this.#helper = undefined
  }

  /** Resolves once `cat` echoes a line, which shows that the lock is held. */
  #take(): Promise<void> {
    const helper = (this.#helper = spawn('systemd-inhibit', LOCK, { env: this.#env }))
    return new Promise((resolve, reject) => {
      let problem = 'systemd-inhibit has ended'
      const end = (cause?: Error): void => {
        if (this.#helper !== helper) return resolve()
        this.#helper = undefined
        const hint = 'run `roost service setup --no-stay-awake`, and then again with --stay-awake'
        reject(new RoostError('SERVICE_FAILED', `cannot block suspend: ${cause?.message ?? problem}`, { cause, hint }))
      }
      helper.on('error', end).on('close', () => end())
      helper.stderr.on('data', (chunk: Buffer) => (problem = chunk.toString().trim()))
      helper.stdout.on('data', () => resolve())
      // The pipe breaks only if the helper has ended, which `close` reports.
      helper.stdin.on('error', () => {}).write('\n')
    })
  }
}
