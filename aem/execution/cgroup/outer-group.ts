import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readCgroupFiles, treesOf, UNITS_NAME } from './find.ts'
import { readNumber, tryToWrite } from './group-file.ts'

/** The weights for v2 and v1. At 5%, the owner hardly notices roost, and the daemon and the shims still get to run. */
const WEIGHTS = [
  { file: 'cpu.weight', usual: 100, low: 5 },
  { file: 'cpu.shares', usual: 1_024, low: 51 },
] as const

/** The outermost cgroup that holds only roost. Its weight is the one that counts against the owner's programs. */
export class OuterGroup {
  readonly #directory: string
  #isRefused = false

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Finds the service's slice, the daemon's scope, or else the v2 group of all units. */
  static find(files = readCgroupFiles()): OuterGroup | undefined {
    const trees = files && treesOf(files)
    const own = trees?.get('cpu') ?? trees?.get('')
    if (own === undefined) return undefined
    const [unit] = /^.*?\/roost[^/]*\.(slice|scope)(?=\/|$)/.exec(own) ?? []
    if (unit !== undefined) return new OuterGroup(unit)
    return trees?.has('cpu') ? undefined : new OuterGroup(join(own, UNITS_NAME))
  }

  /** Why some of the owner's programs still share the CPU equally with roost, if they do. */
  get problem(): string | undefined {
    if (this.#isRefused) return `the daemon may not lower the weight of ${this.#directory}`
    for (let group = dirname(this.#directory); existsSync(join(group, '../cgroup.procs')); group = dirname(group))
      if (WEIGHTS.some(({ file }) => existsSync(join(group, file)))) return `weights count only within ${group}`
    return undefined
  }

  /** Lowers or restores the weight. Leaves one alone that the owner has chosen. */
  async setLowered(isLowered: boolean): Promise<void> {
    for (const { file, usual, low } of WEIGHTS) {
      const path = join(this.#directory, file)
      const [from, to] = isLowered ? [usual, low] : [low, usual]
      if (readNumber(path) === from) this.#isRefused = !(await tryToWrite(path, to))
    }
  }
}
