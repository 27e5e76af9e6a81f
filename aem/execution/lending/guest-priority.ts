import { writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { UnitOrder } from '../../protocol/index.ts'
import type { OuterGroup } from '../cgroup/index.ts'
import { readProcesses, readProcessFile } from '../metering/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { findProgram } from '../system/index.ts'
import { ProcessTree, type RunningDirectory } from './lent-processes.ts'

const NICE_MAX = 19
/** How long a session that a job starts can compete with the owner. Each sweep reads the process table. */
const SWEEP_MS = 3_000
/** Without privileges, the kernel accepts one change to an autogroup per 100 ms on the whole machine. */
const AUTOGROUP_GAP_MS = 110

type Owned = Pick<UnitOrder, 'owner'>
type ListUnits = () => readonly { readonly order: Owned; readonly directory: RunningDirectory }[]

/**
 * Makes other members' units yield to the machine's owner. Linux compares priorities only among siblings, so each level
 * is lowered: the processes, their sessions (autogroups in sched(7)), their cgroups, and the cgroup that holds all of
 * roost. Within that last one, the daemon and the shims keep their priority.
 */
export class GuestPriority {
  readonly #isGuest: (member: string) => boolean
  readonly #outer: OuterGroup | undefined
  #units: ListUnits = () => []
  #prefix: readonly string[] | undefined
  #isSweeping = false

  constructor(isGuest: (member: string) => boolean, outer?: OuterGroup) {
    this.#isGuest = isGuest
    this.#outer = outer
  }

  appliesTo({ owner }: Owned): boolean {
    return this.#isGuest(owner)
  }

  /** Returns the command prefix for a program that is about to start for a unit. */
  prefixFor(order: Owned): readonly string[] {
    if (!this.appliesTo(order)) return []
    void this.#sweep()
    return (this.#prefix ??= [
      ...['/bin/sh', '-c', SCRIPTS['lower-priority.sh'], 'roost'],
      ...['ionice', 'renice', 'chrt'].map((name) => findProgram(name) ?? 'true'),
    ])
  }

  /** Starts following the running units, including those of the previous daemon. */
  follow(units: ListUnits): void {
    this.#units = units
    void this.#sweep()
  }

  stop(): void {
    this.#units = () => []
  }

  async #sweep(): Promise<void> {
    if (this.#isSweeping) return
    this.#isSweeping = true
    const hasGuests = (): boolean => this.#units().some(({ order }) => this.appliesTo(order))
    for (let isLowered = true; isLowered || hasGuests();) {
      isLowered = hasGuests()
      await this.#outer?.setLowered(isLowered)
      if (!isLowered) continue
      await sleep(SWEEP_MS, undefined, { ref: false })
      await lowerAutogroups(this.#units().map(({ directory }) => directory))
    }
    this.#isSweeping = false
  }
}

/** Lowers the sessions that have only lowered processes. Each setsid(2) creates an autogroup with the full weight. */
async function lowerAutogroups(units: readonly RunningDirectory[]): Promise<void> {
  const tree = new ProcessTree(readProcesses())
  const roots = tree.rootsOf(units)
  const sessions = Map.groupBy(tree.withDescendants(roots), ({ sessionId }) => sessionId)
  for (const { sessionId } of roots) sessions.delete(sessionId)
  for (const members of sessions.values()) {
    if (members.some(({ nice }) => nice < NICE_MAX)) continue
    for (const { pid } of members) {
      const autogroup = readProcessFile(pid, 'autogroup')
      if (!autogroup) continue
      if (autogroup.endsWith(` ${NICE_MAX}\n`)) break
      // The next member or the next sweep tries again.
      await writeFile(`/proc/${pid}/autogroup`, String(NICE_MAX)).catch(() => {})
      await sleep(AUTOGROUP_GAP_MS, undefined, { ref: false })
    }
  }
}
