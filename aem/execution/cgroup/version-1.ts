import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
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
  readGroupFile,
  readNumber,
  removeGroup,
  tryToWrite,
  writeGroupFile,
} from './group-file.ts'

/** The v1 controllers that roost uses. They may have separate trees or share one. */
export const V1_CONTROLLERS = ['freezer', 'memory', 'cpu', 'cpuacct', 'pids'] as const
export type V1Controller = (typeof V1_CONTROLLERS)[number]
export type V1Bases = Readonly<Partial<Record<V1Controller, string>>>

const FEATURES: Readonly<Partial<Record<V1Controller, CgroupFeature>>> = {
  freezer: 'freeze',
  memory: 'memory',
  cpu: 'cpu',
  pids: 'processes',
}

/**
 * The parent of other members' units in the cpu tree, and its weight of 2%. It is next to the parent of the other units,
 * where it competes with the owner's programs. With less weight, a unit on a busy machine would take seconds to freeze.
 */
const GUESTS = { name: 'roost-guests', shares: 20 } as const

interface GuestGroups {
  /** The group with the low weight. */
  readonly top: string
  /** The group that units are created in: `top`, or its child with a quota. */
  readonly base: string
}

/**
 * The driver for cgroup v1 (Linux documentation, admin-guide/cgroup-v1). A group has a directory in each controller's
 * tree. A unit always joins freezer, cpu and cpuacct, and joins memory and pids only if it has those limits.
 */
export class CgroupV1Driver implements CgroupDriver {
  readonly version = 1
  readonly features: ReadonlySet<CgroupFeature>
  readonly #bases: V1Bases
  readonly #sharesMemoryLimit: boolean
  readonly #guests: GuestGroups | undefined

  /** `bases` must contain at least one controller. */
  constructor(bases: V1Bases, { sharesMemoryLimit = false, guests = guestsBeside(bases) } = {}) {
    this.#guests = guests
    this.#sharesMemoryLimit = sharesMemoryLimit
    this.#bases = bases
    this.features = new Set(V1_CONTROLLERS.flatMap((name) => (bases[name] && FEATURES[name] ? [FEATURES[name]] : [])))
  }

  parent(name: string): ParentGroup {
    const bases: V1Bases = Object.fromEntries(Object.entries(this.#bases).map(([key, base]) => [key, join(base, name)]))
    const { cpu, memory } = bases
    const guests = this.#guests && { ...this.#guests, base: join(this.#guests.base, name) }
    return {
      directories: [...new Set(Object.values(bases)), ...(guests ? [guests.base] : [])],
      async limit({ cores, memoryBytes }) {
        for (const group of [cpu, guests?.base])
          if (group) await writeGroupFile(join(group, 'cpu.cfs_quota_us'), cores ? cores * CPU_PERIOD_US : -1)
        if (memory) {
          await tryToWrite(join(memory, 'memory.use_hierarchy'), 1)
          // The limit that includes swap may never be below the other one.
          await tryToWrite(join(memory, 'memory.memsw.limit_in_bytes'), -1)
          await writeGroupFile(join(memory, 'memory.limit_in_bytes'), memoryBytes ?? -1)
          await tryToWrite(join(memory, 'memory.memsw.limit_in_bytes'), memoryBytes ?? -1)
        }
        return new CgroupV1Driver(bases, { sharesMemoryLimit: true, guests })
      },
    }
  }

  async make(name: string, limits: CgroupLimits): Promise<Cgroup> {
    const directories: Partial<Record<V1Controller, string>> = {}
    const guests = limits.isGuest ? this.#guests : undefined
    if (guests) {
      await mkdir(guests.base, { recursive: true })
      await writeGroupFile(join(guests.top, 'cpu.shares'), GUESTS.shares)
    }
    for (const controller of V1_CONTROLLERS) {
      const base = guests && this.#bases[controller] === this.#bases.cpu ? guests.base : this.#bases[controller]
      const isNeeded = isOfUse(controller, limits) || (controller === 'memory' && this.#sharesMemoryLimit)
      if (base !== undefined && isNeeded) directories[controller] = join(base, name)
    }
    const made: string[] = []
    try {
      for (const directory of new Set(Object.values(directories))) {
        await makeGroup(directory)
        made.push(directory)
      }
      await setLimits(directories, limits)
    } catch (thrown) {
      for (const directory of made) await removeGroup(directory)
      throw thrown
    }
    return new CgroupV1({ version: 1, directories: directories as Record<string, string> })
  }
}

/** Returns undefined if the cpu tree also limits memory, which needs one parent for all units. */
function guestsBeside({ cpu, memory }: V1Bases): GuestGroups | undefined {
  if (cpu === undefined || cpu === memory) return undefined
  const top = join(dirname(cpu), GUESTS.name)
  return { top, base: top }
}

function isOfUse(controller: V1Controller, { memoryBytes, processesCount }: CgroupLimits): boolean {
  if (controller === 'memory') return memoryBytes !== undefined
  if (controller === 'pids') return processesCount !== undefined
  return true
}

async function setLimits(
  { cpu, memory, pids }: Partial<Record<V1Controller, string>>,
  { cores, memoryBytes, processesCount }: CgroupLimits,
): Promise<void> {
  if (cpu !== undefined) await writeGroupFile(join(cpu, 'cpu.shares'), sharesOf(cores))
  if (pids !== undefined && processesCount !== undefined) await writeGroupFile(join(pids, 'pids.max'), processesCount)
  if (memory !== undefined && memoryBytes !== undefined) {
    await writeGroupFile(join(memory, 'memory.limit_in_bytes'), memoryBytes)
    // Limits memory plus swap. The file is missing without swap accounting.
    await tryToWrite(join(memory, 'memory.memsw.limit_in_bytes'), memoryBytes)
  }
}

export class CgroupV1 implements Cgroup {
  readonly record: CgroupRecord
  readonly canFreeze: boolean

  constructor(record: CgroupRecord) {
    this.record = record
    this.canFreeze = record.directories['freezer'] !== undefined
  }

  get shimLines(): readonly ShimLine[] {
    const { freezer, memory } = this.record.directories
    return [
      ...this.#directories.map((directory): ShimLine => ['enter', join(directory, 'cgroup.procs')]),
      ['members', join(this.#directories[0]!, 'cgroup.procs')],
      ...(freezer ? ([['freezer', join(freezer, 'freezer.state')]] as const) : []),
      ...(memory ? ([['oom', join(memory, 'memory.oom_control')]] as const) : []),
    ]
  }

  async freeze(): Promise<void> {
    const file = this.#freezerState
    const deadlineMs = performance.now() + FREEZE_WAIT_MS
    while (performance.now() < deadlineMs) {
      await writeGroupFile(file, 'FROZEN')
      if (await waitUntil(() => readGroupFile(file) === 'FROZEN', FREEZE_STEP_MS)) return
    }
    throw new Error(`timed out waiting for ${file} to become FROZEN`)
  }

  async thaw(): Promise<void> {
    await writeGroupFile(this.#freezerState, 'THAWED')
  }

  async kill(): Promise<void> {
    const directory = this.#directories[0]!
    const deadlineMs = performance.now() + KILL_WAIT_MS
    for (let members = membersOf(directory); members.length > 0; members = membersOf(directory)) {
      if (performance.now() > deadlineMs) throw new Error(`timed out killing the processes in ${directory}`)
      // Freeze first, so that no process forks between listing and killing. Signals are delivered on thaw.
      if (this.canFreeze) await this.freeze().catch(() => {})
      for (const pid of membersOf(directory)) endProcess(pid)
      if (this.canFreeze) await this.thaw()
      await waitUntil(() => membersOf(directory).length === 0, KILL_STEP_MS)
    }
  }

  usage(): CgroupUsage {
    const { memory, cpuacct } = this.record.directories
    const memoryPeakBytes = memory && readNumber(join(memory, 'memory.max_usage_in_bytes'))
    const cpuNs = cpuacct && readNumber(join(cpuacct, 'cpuacct.usage'))
    return {
      ...(typeof memoryPeakBytes === 'number' && { memoryPeakBytes }),
      ...(typeof cpuNs === 'number' && { cpuMs: cpuNs / 1_000_000 }),
    }
  }

  async remove(): Promise<void> {
    for (const directory of this.#directories) await removeGroup(directory)
  }

  get #directories(): readonly string[] {
    return [...new Set(Object.values(this.record.directories))]
  }

  get #freezerState(): string {
    return join(this.record.directories['freezer']!, 'freezer.state')
  }
}

/** How often to repeat a freeze. A concurrent fork can leave the group in FREEZING until it is repeated. */
const FREEZE_STEP_MS = 20

/** How long to wait for killed processes before trying again. */
const KILL_STEP_MS = 100

/** Converts cores to `cpu.shares`, which ranges from 2 to 262,144 (default: 1,024). */
function sharesOf(cores: number): number {
  return Math.min(262_144, 1_024 * cores)
}
