import { realpathSync, type Stats } from 'node:fs'
import { writtenBy } from '../../data/disk/index.ts'
import { UnitDirectory } from '../unit-directory.ts'
import { CLOCK_TICK_MS } from '../results/index.ts'

/** If a unit's processes are not visible, as in a batch system, a file counts as open for this long after a write. */
const QUIET_MS = 5_000

/** Finds the files in a sandbox that a running unit has open for writing, and that may thus be half written. */
export class OpenFiles {
  /** The sandbox's paths as an isolated unit sees them, and as any other does. */
  readonly #roots: readonly string[]
  readonly #tmpRoots: readonly string[]
  readonly #listProcesses: () => readonly { readonly pid: number }[]
  #paths: ReadonlySet<string> | undefined
  #scannedAtMs = -Infinity

  constructor(work: string, listProcesses: () => readonly { readonly pid: number }[]) {
    const { visibleWork, tmp } = UnitDirectory.ofSandbox(work)
    const real = realpathSync(work)
    this.#roots = [work, visibleWork, real]
    this.#tmpRoots = ['/tmp', tmp, UnitDirectory.ofSandbox(real).tmp]
    this.#listProcesses = listProcesses
  }

  /** `name` is relative to the sandbox or, with `isTemporary`, to the unit's temporary directory. */
  has(name: string, { ctimeMs }: Stats, isTemporary = false): boolean {
    if (ctimeMs + CLOCK_TICK_MS >= this.#scannedAtMs) {
      this.#scannedAtMs = Date.now()
      const processes = this.#listProcesses()
      this.#paths = processes.length > 0 ? new Set(processes.flatMap(({ pid }) => writtenBy(pid))) : undefined
    }
    const paths = this.#paths
    const roots = isTemporary ? this.#tmpRoots : this.#roots
    return paths ? roots.some((root) => paths.has(`${root}/${name}`)) : Date.now() - ctimeMs < QUIET_MS
  }
}
