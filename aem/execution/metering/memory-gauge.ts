import { lstat, readdir, readFile, readlink, stat, statfs } from 'node:fs/promises'
import { Mutex } from '../../../overlay/index.ts'

const SHM_PATH = '/dev/shm'
const TMPFS_MAGIC = 0x01_02_19_94
/** While the host's /dev/shm holds less, it is not worth searching a unit's open files. */
const HOST_SHM_BYTES_MIN = 1024 ** 2
/** How many descriptors of a process are searched, and how many files are remembered. */
const FILES_COUNT_MAX = 1_024

/** The kernel walks page tables for about 10 ms per GiB, so such reads get only one thread of the pool. */
const pageWalks = new Mutex()

/** A unit's files in /dev/shm. */
interface SharedFiles {
  readonly bytes: number
  has(path: string): boolean
}

/**
 * Measures the memory of one unit's processes as a cgroup would: anonymous and shared pages, swap, and files in
 * /dev/shm, each once. Untouched reservations and file pages that the kernel can drop do not count.
 */
export class MemoryGauge {
  readonly #startedAtMs: number | undefined
  readonly #hostFiles = new Set<string>()

  /**
   * A unit that is not isolated shares the host's /dev/shm. A file there counts in full if it was created after
   * `startedAtMs` and the unit was seen to have it open. Of other files, only the mapped pages count.
   */
  constructor(startedAtMs?: number) {
    this.#startedAtMs = startedAtMs
  }

  /**
   * Returns the bytes in use. A result up to `exactAboveBytes` may be a cheap upper bound, which counts a shared page
   * for each process. Never rejects.
   */
  async measure(pids: readonly number[], exactAboveBytes = 0): Promise<number> {
    let boundBytes = 0
    for (const pid of pids) boundBytes += touchedBytesIn(await read(pid, 'status'))
    const files = await this.#findSharedFiles(pids)
    const isExact = pids.length === 1 && files.bytes === 0
    if (isExact || boundBytes + files.bytes <= exactAboveBytes) return boundBytes + files.bytes
    const shares = new Map<number, number>()
    for (const pid of pids) shares.set(pid, await readShare(pid, files))
    // A process that has exited or executed a program since has left its share to those that were read after it.
    let bytes = files.bytes
    for (const [pid, shareBytes] of shares) bytes += Math.min(shareBytes, touchedBytesIn(await read(pid, 'status')))
    return bytes
  }

  async #findSharedFiles(pids: readonly number[]): Promise<SharedFiles> {
    const host = await stat(SHM_PATH).catch(() => undefined)
    for (const pid of pids) {
      const path = `/proc/${pid}/root${SHM_PATH}`
      const own = await lstat(path).catch(() => undefined)
      if (own?.isDirectory() && own.dev !== host?.dev)
        return { bytes: await usedBytesOf(path), has: (file) => file.startsWith(`${SHM_PATH}/`) }
    }
    return { bytes: await this.#measureHostFiles(pids), has: (file) => this.#hostFiles.has(file) }
  }

  async #measureHostFiles(pids: readonly number[]): Promise<number> {
    if (this.#startedAtMs === undefined || (await usedBytesOf(SHM_PATH)) < HOST_SHM_BYTES_MIN) return 0
    for (const pid of pids)
      for (const path of await listOpenFiles(pid))
        if (path.startsWith(`${SHM_PATH}/`) && this.#hostFiles.size < FILES_COUNT_MAX) this.#hostFiles.add(path)
    let bytes = 0
    for (const path of this.#hostFiles) {
      const stats = await lstat(path).catch(() => undefined)
      // Before Linux 5.18, tmpfs records no time of creation.
      if (stats && (stats.birthtimeMs || stats.mtimeMs) >= this.#startedAtMs) bytes += 512 * stats.blocks
      else this.#hostFiles.delete(path)
    }
    return bytes
  }
}

/** Returns a process's proportional share of its pages, except those of `files`. Returns Infinity if it is unknown. */
async function readShare(pid: number, files: SharedFiles): Promise<number> {
  const totals = await pageWalks.run(() => read(pid, 'smaps_rollup'))
  if (totals === '') return Infinity
  // Before Linux 5.3, the total is not divided by the kind of page.
  const isDivided = totals.includes('Pss_Anon')
  const bytes = sumFields(totals, isDivided ? 'Pss_Anon|Pss_Shmem|SwapPss' : 'Pss|SwapPss')
  const sharedBytes = sumFields(totals, isDivided ? 'Pss_Shmem' : 'Pss')
  if (files.bytes === 0 || sharedBytes === 0) return bytes
  const mappings = (await pageWalks.run(() => read(pid, 'smaps'))).split(/^(?=[\da-f]+-)/m)
  const ofFiles = mappings.filter((mapping) => files.has(/^[^/\n]*(.*)/.exec(mapping)?.[1] ?? ''))
  return bytes - Math.min(sharedBytes, sumFields(ofFiles.join(''), 'Pss'))
}

async function listOpenFiles(pid: number): Promise<string[]> {
  const descriptors = (await readdir(`/proc/${pid}/fd`).catch(() => [])).slice(0, FILES_COUNT_MAX)
  return Promise.all(descriptors.map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => '')))
}

async function usedBytesOf(tmpfs: string): Promise<number> {
  const stats = await statfs(tmpfs).catch(() => undefined)
  return stats?.type === TMPFS_MAGIC ? (stats.blocks - stats.bfree) * stats.bsize : 0
}

function touchedBytesIn(status: string): number {
  return sumFields(status, 'RssAnon|RssShmem|VmSwap')
}

/** Sums, in bytes, the lines `NAME: N kB` of a file in /proc whose name matches a pattern. */
export function sumFields(text: string, pattern: string): number {
  const lines = text.matchAll(new RegExp(`^(?:${pattern}):\\s+(\\d+) kB$`, 'gm'))
  return [...lines].reduce((bytes, [, kibibytes]) => bytes + 1_024 * Number(kibibytes), 0)
}

function read(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, 'utf8').catch(() => '')
}
