import { existsSync, readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MountRequest } from '../../../overlay/contract/index.ts'

/** The header that tells the daemon when the lease behind a mount's request ends, in seconds since boot. */
export const LEASE_HEADER = 'roost-lease'
const POLL_MS = 250
/** How long a fenced mount may take to copy its unsaved writes to the local disk. */
const KEEP_MS = 60_000

/**
 * Holds a mount's request back until its unit has a lease, and returns the header for it. If the unit ends without one,
 * another may be using the volume, so the mount process dies without saving, after `keepUnsaved`.
 */
export async function passFence(
  { leaseFile, endFiles }: NonNullable<MountRequest['fence']>,
  keepUnsaved?: () => Promise<unknown>,
): Promise<Record<string, string>> {
  while (existsSync(leaseFile)) {
    const untilS = Number.parseInt(readFileSync(leaseFile, 'utf8'))
    if (uptime() < untilS) return { [LEASE_HEADER]: String(untilS) }
    if (endFiles.some((file) => existsSync(file))) break
    await sleep(POLL_MS)
  }
  await Promise.race([keepUnsaved?.(), sleep(KEEP_MS)])
  // An ordinary exit would wait for the thread that reads from the kernel.
  process.kill(process.pid, 'SIGKILL')
  return new Promise(() => {})
}

/** Returns a signal that stops the daemon from sending a request once the lease in its header has ended. */
export function leaseSignal(header: string | undefined): AbortSignal | undefined {
  if (header === undefined) return undefined
  // A timer would not count the time that the machine sleeps.
  return Object.defineProperty(new AbortController().signal, 'aborted', { get: () => uptime() >= Number(header) })
}
