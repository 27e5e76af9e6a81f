import { join } from 'node:path'
import {
  FREEZE_WAIT_MS,
  KILL_WAIT_MS,
  type Cgroup,
  type CgroupDriver,
  type CgroupLimits,
  type CgroupFeature,
  type CgroupRecord,
  type CgroupUsage,
  type ShimLine,
  CPU_PERIOD_US,
  type ParentGroup,
} from './cgroup.ts'
import {
  endProcess,
  waitUntil,
  makeGroup,
  membersOf,
  readField,
  readGroupFile,
  readNumber,
  removeGroup,
  tryToWrite,
  writeGroupFile,
} from './group-file.ts'

/**
 * The driver for cgroup v2 (Linux documentation, admin-guide/cgroup-v2.rst). A group is one directory below `base`,
 * with the controllers that `base` enables. Freezing, killing and CPU accounting need no controller.
 */
export class CgroupV2Driver implements CgroupDriver {
  readonly version = 2
  readonly features: ReadonlySet<CgroupFeature>
  readonly #base: string

  constructor(base: string) {
    this.#base = base
    const enabled = new Set(readGroupFile(join(base, 'cgroup.subtree_control'))?.split(' '))
    this.features = new Set<CgroupFeature>([
      'freeze',
      ...(enabled.has('memory') ? (['memory'] as const) : []),
      ...(enabled.has('cpu') ? (['cpu'] as const) : []),
      ...(enabled.has('pids') ? (['processes'] as const) : []),
    ])
  }

  parent(name: string): ParentGroup {
    const directory = join(this.#base, name)
    const file = (leaf: string): string => join(directory, leaf)
    return {
      directories: [directory],
      limit: async ({ cores, memoryBytes }) => {
        if (this.features.has('cpu'))
          await writeGroupFile(file('cpu.max'), `${cores ? cores * CPU_PERIOD_US : 'max'} ${CPU_PERIOD_US}`)
        if (this.features.has('memory')) {
          await writeGroupFile(file('memory.max'), memoryBytes ?? 'max')
          await tryToWrite(file('memory.swap.max'), memoryBytes === undefined ? 'max' : 0)
        }
        for (const controller of ['memory', 'cpu', 'pids'])
          await tryToWrite(file('cgroup.subtree_control'), `+${controller}`)
        return new CgroupV2Driver(directory)
      },
    }
  }

  async make(name: string, { cores, isGuest, memoryBytes, processesCount }: CgroupLimits): Promise<Cgroup> {
    const directory = join(this.#base, name)
    await makeGroup(directory)
    const file = (leaf: string): string => join(directory, leaf)
    try {
      if (this.features.has('cpu')) await writeGroupFile(file('cpu.weight'), isGuest ? 1 : weightOf(cores))
      if (this.features.has('processes') && processesCount !== undefined)
        await writeGroupFile(file('pids.max'), processesCount)
      if (this.features.has('memory') && memoryBytes !== undefined) {
        await writeGroupFile(file('memory.max'), memoryBytes)
        // Swap does not count towards `memory.max`. The file is missing on kernels without swap.
        await tryToWrite(file('memory.swap.max'), 0)
        // Kill the whole unit on OOM: a partly killed unit is useless and may hang.
        await tryToWrite(file('memory.oom.group'), 1)
      }
    } catch (thrown) {
      await removeGroup(directory)
      throw thrown
    }
    return new CgroupV2({ version: 2, directories: { unified: directory } })
  }
}

export class CgroupV2 implements Cgroup {
  readonly record: CgroupRecord
  readonly canFreeze = true
  readonly #directory: string

  constructor(record: CgroupRecord) {
    this.record = record
    this.#directory = record.directories['unified']!
  }

  get shimLines(): readonly ShimLine[] {
    return [
      ['enter', this.#file('cgroup.procs')],
      ['members', this.#file('cgroup.procs')],
      ['kill', this.#file('cgroup.kill')],
      ['freeze', this.#file('cgroup.freeze')],
      ['oom', this.#file('memory.events')],
    ]
  }

  async freeze(): Promise<void> {
    await writeGroupFile(this.#file('cgroup.freeze'), 1)
    const isFrozen = (): boolean => readField(this.#file('cgroup.events'), 'frozen') === 1
    if (!(await waitUntil(isFrozen, FREEZE_WAIT_MS))) throw new Error(`timed out freezing ${this.#directory}`)
  }

  async thaw(): Promise<void> {
    await writeGroupFile(this.#file('cgroup.freeze'), 0)
  }

  async kill(): Promise<void> {
    const hasMembers = (): boolean => readField(this.#file('cgroup.events'), 'populated') === 1
    if (!hasMembers()) return
    // Linux before 5.14 lacks `cgroup.kill`. Freeze instead, so that no process forks between listing and killing.
    if (!(await tryToWrite(this.#file('cgroup.kill'), 1))) {
      await this.freeze().catch(() => {})
      for (const pid of membersOf(this.#directory)) endProcess(pid)
      await this.thaw()
    }
    if (!(await waitUntil(() => !hasMembers(), KILL_WAIT_MS)))
      throw new Error(`timed out killing the processes in ${this.#directory}`)
  }

  usage(): CgroupUsage {
    const memoryPeakBytes = readNumber(this.#file('memory.peak'))
    const cpuUs = readField(this.#file('cpu.stat'), 'usage_usec')
    return {
      ...(memoryPeakBytes !== undefined && { memoryPeakBytes }),
      ...(cpuUs !== undefined && { cpuMs: cpuUs / 1_000 }),
    }
  }

  remove(): Promise<void> {
    return removeGroup(this.#directory)
  }

  #file(name: string): string {
    return join(this.#directory, name)
  }
}

/** Converts cores to `cpu.weight`, which ranges from 1 to 10,000 (default: 100). */
function weightOf(cores: number): number {
  return Math.min(10_000, 100 * cores)
}
