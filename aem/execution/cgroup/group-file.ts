import { readFileSync } from 'node:fs'
import { mkdir, rmdir, writeFile } from 'node:fs/promises'

/** Reads a cgroup file. The read is synchronous because the kernel serves it from memory. */
export function readGroupFile(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8').trim()
  } catch {
    return undefined
  }
}

/** Reads a file that holds one number. Returns undefined if it is missing or says `max`. */
export function readNumber(file: string): number | undefined {
  const number = Number(readGroupFile(file) ?? Number.NaN)
  return Number.isFinite(number) ? number : undefined
}

/** Reads the value of `key` from a file of `key number` lines. */
export function readField(file: string, key: string): number | undefined {
  const line = readGroupFile(file)
    ?.split('\n')
    .find((text) => text.startsWith(`${key} `))
  return line === undefined ? undefined : Number(line.slice(key.length + 1))
}

/** Writes to an existing cgroup file in one call, as the kernel requires. */
export function writeGroupFile(file: string, value: string | number): Promise<void> {
  return writeFile(file, String(value), { flag: 'r+' })
}

export async function tryToWrite(file: string, value: string | number): Promise<boolean> {
  try {
    await writeGroupFile(file, value)
    return true
  } catch {
    return false
  }
}

export function membersOf(directory: string): number[] {
  const text = readGroupFile(`${directory}/cgroup.procs`)
  return text ? text.split('\n').map(Number) : []
}

export function endProcess(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch {
    // The process has already exited.
  }
}

/** Polls `condition` every `WAIT_STEP_MS`. Returns false on timeout. */
export async function waitUntil(condition: () => boolean, waitMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + waitMs
  while (!condition()) {
    if (performance.now() > deadlineMs) return false
    await new Promise((resolve) => setTimeout(resolve, WAIT_STEP_MS))
  }
  return true
}

const WAIT_STEP_MS = 5

/** Creates a group. Its parent must exist. */
export async function makeGroup(directory: string): Promise<void> {
  await mkdir(directory)
}

/** Removes a group, retrying while its last members exit. Succeeds if it is already gone. */
export async function removeGroup(directory: string): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await rmdir(directory)
      return
    } catch (thrown) {
      const { code } = thrown as NodeJS.ErrnoException
      if (code === 'ENOENT') return
      if (code !== 'EBUSY' || tries === REMOVE_TRIES) throw thrown
      await new Promise((resolve) => setTimeout(resolve, REMOVE_STEP_MS))
    }
  }
}

const REMOVE_TRIES = 20
const REMOVE_STEP_MS = 25
