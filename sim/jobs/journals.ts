import { RoostError, type CallEnv } from '../../overlay/index.ts'
import {
  elementOrderOf,
  type JournaledOutcome,
  type Launcher,
  type RangeJournal,
  type RecoveredJournal,
  type UnitId,
  type UnitOrder,
} from '../../aem/protocol/index.ts'
import type { Machine, MachineBugs } from './machine.ts'

export type JournalEnv = Pick<CallEnv<never, never>, 'sleep' | 'rng' | 'wallMs'>

interface Element {
  readonly order: UnitOrder
  readonly startedAtMs: number
  /** The daemon that is waiting for the element's exit, unless the element has taken over its runner. */
  watcher: JournalEnv | undefined
  outcome?: JournaledOutcome
  isSynced?: boolean
  isSettled?: boolean
}

interface Journal {
  /** The range in which each element was last claimed. */
  readonly claims: Map<number, number>
  readonly elements: Map<UnitId, Element>
  hasLostPower: boolean
}

/** The open range journals of a machine. A power loss takes everything that was not synced. */
export class Journals {
  /** The elements whose start a power loss has erased, so that no usage record can cover them. */
  readonly erased = new Set<UnitId>()
  readonly #open = new Map<UnitId, Journal>()
  readonly #machine: Machine
  readonly #bugs: MachineBugs

  constructor(machine: Machine, bugs: MachineBugs) {
    this.#machine = machine
    this.#bugs = bugs
  }

  /** `onClaimed` receives each element once its claim is durable. */
  open(
    id: UnitId,
    template: UnitOrder,
    env: JournalEnv,
    { start, onClaimed }: Pick<Launcher, 'start'> & { onClaimed(unitId: UnitId): void },
  ): RangeJournal {
    const journal: Journal = { claims: new Map(), elements: new Map(), hasLostPower: false }
    const { claims, elements } = journal
    this.#open.set(id, journal)
    const sync = async (): Promise<void> => {
      const ended = [...elements.values()].filter(({ outcome }) => outcome)
      await env.sleep(env.rng.below(40) / 10)
      if (env.rng.real() < this.#machine.diskFaultShare) throw new RoostError('DISK_FULL', 'no space left')
      for (const element of ended) element.isSynced = true
    }
    return {
      id,
      isFull: false,
      isWorthwhile: true,
      sync,
      claim: async (range, indexes) => {
        await sync()
        for (const index of indexes) {
          if (!this.#bugs.losesClaims) claims.set(index, range)
          onClaimed(elementOrderOf(template, index).unitId)
        }
      },
      start: (order, leasedUntilMs) => {
        elements.set(order.unitId, { order, startedAtMs: Math.floor(env.wallMs), watcher: env })
        return start(order, leasedUntilMs)
      },
      outcomeOf: (unitId) => elements.get(unitId)?.outcome,
      detach: (unitId) => {
        const element = elements.get(unitId)
        if (element) element.watcher = undefined
      },
      settle: (unitIds) => {
        for (const element of unitIds.flatMap((unitId) => elements.get(unitId) ?? [])) element.isSettled = true
      },
      close: async () => void this.#open.delete(id),
    }
  }

  exited(unitId: UnitId, code: number, userMs: number): void {
    for (const { elements } of this.#open.values()) {
      const element = elements.get(unitId)
      if (!element?.watcher) continue
      const { startedAtMs, watcher } = element
      element.outcome = { code, startedAtMs, endedAtMs: Math.floor(watcher.wallMs), usage: { userMs }, empty: [] }
    }
  }

  losePower(): void {
    for (const journal of this.#open.values()) {
      journal.hasLostPower = true
      for (const [unitId, element] of journal.elements) {
        element.isSettled = false
        if (element.isSynced) continue
        journal.elements.delete(unitId)
        if (!this.#machine.unitLogs.has(unitId)) this.erased.add(unitId)
      }
    }
  }

  recover(wallMs: number): RecoveredJournal[] {
    return [...this.#open].map(([id, { claims, elements, hasLostPower }]) => {
      for (const element of elements.values()) element.watcher = undefined
      const started = [...elements.values()].filter(({ order }) => this.#machine.processes.has(order.unitId))
      const known = new Set(started.map(({ order }) => order.array?.index))
      const inDoubt = hasLostPower ? [...claims.keys()].filter((index) => !known.has(index)) : []
      return {
        id,
        writtenAtMs: wallMs,
        unsettled: started.filter(({ isSettled }) => !isSettled && !this.#bugs.skipsJournals),
        inDoubt: Map.groupBy(inDoubt, (index) => claims.get(index)!),
        close: async () => void this.#open.delete(id),
      }
    })
  }
}
