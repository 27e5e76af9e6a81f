import { hash } from 'node:crypto'
import { lstatSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'

/**
 * Names the temporary files of downloads. A name identifies its process, so that concurrent downloads leave each other
 * alone and a killed one needs no chance to clean up.
 */

/** `.roost-TARGET-HOST-PID-START.part`, where the first two fields are hashes of names. */
const PART_NAME = /^\.roost-[0-9a-f]{16}-([0-9a-f]{8})-(\d+)-(\d+)\.part$/
/** How long a part file from another machine must be unchanged to count as abandoned. */
const FOREIGN_MS = 3_600_000

let self: { readonly host: string; readonly process: string } | undefined

/** Returns the start of the names of a target's part files. */
export function partPrefixOf(target: string): string {
  return `.roost-${hash('sha256', target).slice(0, 16)}-`
}

/** Returns the name of this process's part file for a target, or one that no process owns. */
export function partNameFor(target: string, { isAbandoned = false } = {}): string {
  return `${partPrefixOf(target)}${identity().host}-${isAbandoned ? '0-0' : identity().process}.part`
}

export function isPartName(name: string): boolean {
  return PART_NAME.test(name)
}

/** Returns whether a path is one of the user's part files, and its download has ended. */
export function isAbandonedPart(path: string): boolean {
  const [, host, pid, start] = PART_NAME.exec(path.slice(path.lastIndexOf('/') + 1)) ?? []
  const stats = host === undefined ? undefined : lstatSync(path, { throwIfNoEntry: false })
  // In a world-writable directory, another user could have planted the file.
  if (!stats || stats.uid !== process.getuid?.()) return false
  return host === identity().host ? startOf(Number(pid)) !== start : Date.now() - stats.ctimeMs > FOREIGN_MS
}

function identity(): NonNullable<typeof self> {
  self ??= { host: hash('sha256', hostname()).slice(0, 8), process: `${process.pid}-${startOf(process.pid)}` }
  return self
}

/** Returns a process's start time, which tells it from later ones with its id, or undefined if it has ended. */
function startOf(pid: number): string | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    return fields[0] === 'Z' ? undefined : fields[19]
  } catch {
    return pid > 0 && isRunning(pid) ? '0' : undefined
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    // No process of this user has the id.
    return false
  }
}
