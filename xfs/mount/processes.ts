import { readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { readSystemFile } from '../../lib/common/index.ts'

/** What /proc tells about a mount's callers, and FUSE does not. None of it enters the mount. */

const GENERATIONS_COUNT_MAX = 64
const DESCRIPTORS_COUNT_MAX = 4_096
/** How often to look, a millisecond apart, whether a caller has gone to sleep. */
const LOOKS_COUNT_MAX = 20

/** Returns the process of a thread, or 0 if it is unknown. */
export function processOf(thread: number): number {
  return statusField(thread, /^Tgid:\s*(\d+)/m)
}

/** Reports whether a thread belongs to a process or to one of its descendants. */
export function descendsFrom(thread: number, ancestor: number): boolean {
  let pid = processOf(thread)
  for (let count = 0; pid !== 0 && pid !== ancestor && count < GENERATIONS_COUNT_MAX; count++)
    pid = statusField(pid, /^PPid:\s*(\d+)/m)
  return pid !== 0 && pid === ancestor
}

/** Returns the inode numbers of a thread's shared mappings, on any file system, or undefined if they are hidden. */
export async function sharedMappingsOf(thread: number): Promise<Set<number> | undefined> {
  // This can wait for a page fault that the mount has yet to answer.
  const maps = await readFile(`/proc/${thread}/maps`, 'latin1').catch(() => undefined)
  if (maps === undefined) return undefined
  return new Set(Array.from(maps.matchAll(/^\S+ ...s \S+ \S+ (\d+)/gm), ([, number]) => Number(number)))
}

/** Returns the descriptors of a process for an inode number. */
export function descriptorsOf(pid: number, inode: number): string[] {
  try {
    const descriptors = readdirSync(`/proc/${pid}/fdinfo`).slice(0, DESCRIPTORS_COUNT_MAX)
    return descriptors.filter((descriptor) => flockOf(pid, descriptor, inode) !== undefined)
  } catch {
    // It has exited, or is another user's.
    return []
  }
}

/** Returns a descriptor's `flock`, or undefined if it is not open on this inode number. It needs Linux 5.14. */
export function flockOf(pid: number, descriptor: string, inode: number): 'exclusive' | 'shared' | 'unlock' | undefined {
  const info = readSystemFile(`/proc/${pid}/fdinfo/${descriptor}`)
  if (!info.includes(`\nino:\t${inode}\n`)) return undefined
  const [, kind] = /^lock:.* FLOCK +\w+ +(READ|WRITE) /m.exec(info) ?? []
  if (kind === undefined) return 'unlock'
  return kind === 'WRITE' ? 'exclusive' : 'shared'
}

/**
 * Reports whether a waiting thread's system call may be on a descriptor for an inode number, like `fchmod`, and not on
 * a path. If the call is hidden, as it is under Yama, any such descriptor counts. If those are hidden too, it may be.
 */
export async function mayUseDescriptor(thread: number, inode: number): Promise<boolean> {
  const infoOf = (descriptor: string | bigint): string => readSystemFile(`/proc/${thread}/fdinfo/${descriptor}`)
  const mayMatch = (info: string): boolean => !info.includes('\nino:') || info.includes(`\nino:\t${inode}\n`)
  const argument = await firstArgumentOf(thread)
  if (argument !== undefined) {
    const info = infoOf(BigInt.asUintN(32, argument))
    return info !== '' && mayMatch(info)
  }
  try {
    const descriptors = readdirSync(`/proc/${thread}/fdinfo`)
    return descriptors.length > DESCRIPTORS_COUNT_MAX || descriptors.some((one) => mayMatch(infoOf(one)))
  } catch {
    // It is another user's, or in another process namespace.
    return true
  }
}

async function firstArgumentOf(thread: number): Promise<bigint | undefined> {
  for (let count = 0; count < LOOKS_COUNT_MAX; count++) {
    const call = readSystemFile(`/proc/${thread}/syscall`)
    const [, argument] = /^\d+ (0x[\da-f]+) /.exec(call) ?? []
    if (argument !== undefined) return BigInt(argument)
    if (!call.startsWith('running')) break
    await sleep(1)
  }
  return undefined
}

function statusField(thread: number, pattern: RegExp): number {
  return Number(pattern.exec(readSystemFile(`/proc/${thread}/status`))?.[1] ?? 0)
}
