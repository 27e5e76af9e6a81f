import { readProcesses, readProcessFile, type ProcessRow } from '../metering/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'

export type RunningDirectory = Pick<UnitDirectory, 'shim' | 'work'>

/**
 * Returns the processes that run for jobs, by the path of their sandbox. They descend from a unit's shim or, for exec
 * sessions and environment builds, from the daemon. Units' shims are left out, because they are reused.
 */
export function findLentProcesses(units: readonly RunningDirectory[]): ReadonlyMap<string, readonly number[]> {
  const table = new ProcessTree(readProcesses())
  const found = new Map<string, number[]>()
  const add = (sandbox: string, roots: readonly ProcessRow[]): void => {
    found.set(sandbox, [...(found.get(sandbox) ?? []), ...table.withDescendants(roots).map(({ pid }) => pid)])
  }
  const shims = new Set<ProcessRow>()
  for (const unit of units)
    for (const shim of table.shimsOf([unit])) {
      shims.add(shim)
      add(unit.work, table.childrenOf(shim.pid))
    }
  for (const child of table.childrenOf(process.pid)) {
    const variable = readProcessFile(child.pid, 'environ')
      ?.split('\0')
      .find((entry) => entry.startsWith('ROOST_SANDBOX='))
    if (variable && !shims.has(child)) add(variable.slice(variable.indexOf('=') + 1), [child])
  }
  return found
}

/** Returns each unit's processes, without its shim. */
export function processesOfUnits(units: readonly RunningDirectory[]): ProcessRow[][] {
  const tree = new ProcessTree(readProcesses())
  return units.map((unit) => tree.withDescendants(tree.shimsOf([unit]).flatMap(({ pid }) => tree.childrenOf(pid))))
}

/** A snapshot of the process table, indexed by parent. */
export class ProcessTree {
  readonly #rows: readonly ProcessRow[]
  readonly #children: ReadonlyMap<number, readonly ProcessRow[]>

  constructor(rows: readonly ProcessRow[]) {
    this.#rows = rows
    this.#children = Map.groupBy(rows, ({ parentId }) => parentId)
  }

  childrenOf(pid: number): readonly ProcessRow[] {
    return this.#children.get(pid) ?? []
  }

  shimsOf(units: readonly RunningDirectory[]): ProcessRow[] {
    return units.flatMap(({ shim }) => this.#rows.filter(({ pid, begun }) => pid === shim?.pid && begun === shim.begun))
  }

  /** Returns the daemon and the units' shims, from which all of roost's processes descend. */
  rootsOf(units: readonly RunningDirectory[]): ProcessRow[] {
    return [...this.#rows.filter(({ pid }) => pid === process.pid), ...this.shimsOf(units)]
  }

  withDescendants(roots: readonly ProcessRow[]): ProcessRow[] {
    const found = new Set(roots)
    for (const { pid } of found) for (const child of this.childrenOf(pid)) found.add(child)
    return [...found]
  }
}
