import { open, opendir, readFile, readlink, stat } from 'node:fs/promises'
import { findLentProcesses, type RunningDirectory } from './lending/index.ts'

/** How many of a unit's file descriptors one measurement examines. */
const DESCRIPTORS_COUNT_MAX = 65_536
const BLOCK_BYTES = 512

/**
 * Measures the files that units hold open after deleting them, as tmpfile(3) does. They take disk space, but du(1)
 * cannot see them. An instance serves one round of measurements, because it lists the processes only once.
 */
export class UnlinkedFiles {
  readonly #processes: ReadonlyMap<string, readonly number[]>
  /** The device of each mount, by the mount's id, which is unique across namespaces. */
  readonly #devices = new Map<string, string>()
  readonly #readTables = new Set<number>()

  constructor(units: readonly RunningDirectory[]) {
    this.#processes = findLentProcesses(units)
  }

  /** Sums the allocated blocks of a unit's unlinked files on its sandbox's file system, counting each inode once. */
  async bytesOf({ work }: RunningDirectory): Promise<number> {
    const sizes = new Map<string, number>()
    let sandboxDevice: string | undefined
    for await (const { pid, fd } of descriptorsOf(this.#processes.get(work) ?? []))
      try {
        const link = `/proc/${pid}/fd/${fd}`
        if (!(await readlink(link)).endsWith(' (deleted)')) continue
        // The link is followed only after this check, because it could lead into a stalled mount.
        sandboxDevice ??= await this.#deviceOfPath(work)
        if (sandboxDevice === undefined || (await this.#deviceOf(pid, fd)) !== sandboxDevice) continue
        const { dev, ino, nlink, blocks } = await stat(link, { bigint: true })
        if (nlink === 0n) sizes.set(`${dev}:${ino}`, Number(blocks) * BLOCK_BYTES)
      } catch {
        // The file has been closed, or the unit has ended.
      }
    return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0)
  }

  async #deviceOfPath(path: string): Promise<string | undefined> {
    await using directory = await open(path)
    return await this.#deviceOf(process.pid, String(directory.fd))
  }

  /** Returns the device of a descriptor's mount (proc_pid_mountinfo(5)). A memfd has none. */
  async #deviceOf(pid: number, fd: string): Promise<string | undefined> {
    const [, mount = ''] = /^mnt_id:\s*(\d+)/m.exec(await readFile(`/proc/${pid}/fdinfo/${fd}`, 'utf8')) ?? []
    if (!this.#devices.has(mount) && !this.#readTables.has(pid)) {
      const table = await readFile(`/proc/${pid}/mountinfo`, 'utf8')
      for (const [, id = '', device = ''] of table.matchAll(/^(\d+) \d+ (\S+)/gm)) this.#devices.set(id, device)
      this.#readTables.add(pid)
    }
    return this.#devices.get(mount)
  }
}

async function* descriptorsOf(pids: readonly number[]): AsyncIterable<{ pid: number; fd: string }> {
  let count = 0
  for (const pid of pids)
    try {
      for await (const { name } of await opendir(`/proc/${pid}/fd`)) {
        if (count === DESCRIPTORS_COUNT_MAX) return
        count++
        yield { pid, fd: name }
      }
    } catch {
      // The process has ended, or may not be inspected.
    }
}
