import { existsSync, statSync } from 'node:fs'
import { uptime } from 'node:os'
import { runProgram } from '../../../lib/common/index.ts'
import { readProcesses, type ProcessRow } from '../metering/index.ts'
import { ProcessTree, type RunningDirectory } from './lent-processes.ts'

const LOGINCTL_MS_MAX = 4_000
/** The major device numbers of virtual consoles and pseudo-terminals. */
const TERMINAL_PATHS: Readonly<Record<number, string>> = { 4: '/dev/tty', 136: '/dev/pts/' }

/** Measures how long nobody has used this machine's desktops and terminals. */
export class OwnerIdleMeter {
  readonly #units: () => readonly RunningDirectory[]
  /** The latest input seen, as Unix time. It outlasts the terminal or session that had it. */
  #inputMs = 0

  constructor(units: () => readonly RunningDirectory[]) {
    this.#units = units
  }

  /** Returns the milliseconds since the last input, or since boot. Rejects if that cannot be known. */
  async measure(): Promise<number> {
    if (process.platform !== 'linux') throw new Error('idle time can be measured only on Linux')
    const sessions = await showSessions()
    const nowMs = Date.now()
    // As in w(1), a terminal's access time is that of its last input.
    const typedMs = findOwnerTerminals(readProcesses(), this.#units()).map(
      (path) => statSync(path, { throwIfNoEntry: false })?.atimeMs ?? 0,
    )
    this.#inputMs = Math.min(nowMs, Math.max(this.#inputMs, desktopInputMs(sessions, nowMs), ...typedMs))
    return Math.min(nowMs - this.#inputMs, uptime() * 1_000)
  }
}

/** Returns the paths of the terminals that control a process outside roost. */
export function findOwnerTerminals(rows: readonly ProcessRow[], units: readonly RunningDirectory[]): string[] {
  const tree = new ProcessTree(rows)
  const roost = new Set(tree.withDescendants(tree.rootsOf(units)))
  const devices = new Set(rows.filter((row) => !roost.has(row)).map(({ terminal }) => terminal))
  return [...devices].flatMap((device) => {
    const path = TERMINAL_PATHS[(device >> 8) & 0xfff]
    const minor = (device & 0xff) | ((device >>> 20) << 8)
    return path === undefined ? [] : `${path}${minor}`
  })
}

/** Returns when a desktop was last in use according to `loginctl show-session`, or 0. Login screens do not count. */
export function desktopInputMs(sessions: string, nowMs: number): number {
  const times = sessions.split('\n\n').map((text) => {
    const { Type, Class, State, IdleHint, IdleSinceHint }: Record<string, string | undefined> = Object.fromEntries(
      text.split('\n').map((line) => line.split('=')),
    )
    if (!/^(x11|wayland|mir)$/.test(Type ?? '') || !Class?.startsWith('user') || State !== 'active') return 0
    return IdleHint === 'yes' ? Number(IdleSinceHint ?? 0) / 1_000 : nowMs
  })
  return Math.max(...times)
}

async function showSessions(): Promise<string> {
  if (!existsSync('/run/systemd/seats/seat0')) return ''
  const loginctl = async (...words: string[]): Promise<string> => {
    const { failure, stdout } = await runProgram('loginctl', words, { timeoutMs: LOGINCTL_MS_MAX })
    if (failure !== undefined) throw new Error(`loginctl ${failure}`)
    return stdout
  }
  const show = async (): Promise<string> => {
    const ids = (await loginctl('list-sessions', '--no-legend')).match(/(?<=^ *)\w+/gm)
    return ids ? loginctl('show-session', ...ids) : ''
  }
  // A session can end between the two commands.
  return show().catch(show)
}
