import { existsSync, readdirSync, readlinkSync, statSync } from 'node:fs'
import { readSystemFile } from '../../lib/common/index.ts'

/** USER_HZ, which is the same on all supported architectures. */
const TICKS_PER_SECOND = 100

export interface LocalProcess {
  readonly pid: number
  readonly parent: number
  readonly uid: number
  readonly startedAtMs: number
  /** The arguments, separated by spaces. */
  readonly command: string
  /** The program's path. It is empty if the process is another user's. */
  readonly program: string
}

/** Lists the processes that this user can see, except zombies. Without /proc, the list is empty. */
export function listProcesses(): LocalProcess[] {
  const bootMs = Number(/^btime (\d+)/m.exec(readSystemFile('/proc/stat'))?.[1]) * 1_000
  const pids = existsSync('/proc/self') ? readdirSync('/proc').filter((name) => /^\d+$/.test(name)) : []
  return pids.flatMap((pid) => {
    const command = readSystemFile(`/proc/${pid}/cmdline`).replaceAll('\0', ' ').trim()
    const stat = readSystemFile(`/proc/${pid}/stat`)
    const owner = statSync(`/proc/${pid}`, { throwIfNoEntry: false })
    if (!command || !stat || !owner) return []
    // These are the fields of proc_pid_stat(5) from the third on. The second may contain any character.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const startedAtMs = bootMs + (Number(fields[19]) * 1_000) / TICKS_PER_SECOND
    return {
      pid: Number(pid),
      parent: Number(fields[1]),
      uid: owner.uid,
      startedAtMs,
      command,
      program: programOf(pid),
    }
  })
}

/** Returns whether a process runs a program in a directory, or names a file in it. */
export function usesDirectory({ command, program }: LocalProcess, directory: string): boolean {
  return [command, program].some((text) => text.includes(`${directory}/`))
}

/** Returns whether a process supervises a job. It outlives its daemon, and shows its unit's directory as its title. */
export function isShim({ command }: LocalProcess): boolean {
  return command.startsWith('roost-shim /')
}

export function isDaemon({ command }: LocalProcess): boolean {
  return /\/roost\.[jt]s up( |$)/.test(command)
}

function programOf(pid: string): string {
  try {
    return readlinkSync(`/proc/${pid}/exe`)
  } catch {
    // The process has ended, or belongs to another user.
    return ''
  }
}
