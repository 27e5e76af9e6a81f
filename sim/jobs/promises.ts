import type { PeerId } from '../../overlay/env/index.ts'
import {
  elementEvents,
  elementIdOf,
  groupsOf,
  indexesOf,
  isFinal,
  peerListOf,
  ownUnits,
  parseElementId,
  submittedIdOf,
  viewOf,
  type JobEvent,
  type JobId,
  type JobAgent,
  type PeerList,
  type UnitEvent,
  type UnitId,
  type UnitOrder,
  type UsageRecord,
} from '../../aem/protocol/index.ts'
import { usedMs, type Machine, type Process } from './machine.ts'
import { workKey } from './saved-work.ts'

/** Machines that run jobs, as far as what must hold of them can be seen from outside. */
export interface JobsGrid {
  readonly machines: ReadonlyMap<PeerId, Machine>
  /** Of the daemons that are up. In the end those that are not are gone for good, and owe nothing. */
  readonly services: ReadonlyMap<PeerId, JobAgent>
  /** Submissions that were acknowledged, with the node that did. */
  readonly acknowledged: ReadonlyMap<JobId, PeerId>
  /** Under which key each was submitted. */
  readonly keys: ReadonlyMap<JobId, string>
  /** What those got who watch a job. */
  readonly feeds: ReadonlyMap<JobId, readonly JobEvent[]>
  /** Who may control the jobs of a home, after those who could before. */
  replicasOf(home: PeerId): readonly (readonly PeerId[])[]
  /** What the disks have of a job. */
  logOf(jobId: JobId): readonly JobEvent[] | undefined
}

type Check = (grid: JobsGrid) => string | undefined

/** What must hold of jobs at every moment; each gives the words of what is broken, or nothing. */
export const ALWAYS: Readonly<Record<string, Check>> = {
  'no unit runs twice': ofEachStart(() => {
    const seen = new Set<UnitId>()
    return ({ order: { unitId } }) => (seen.has(unitId) ? `${unitId} was started again` : void seen.add(unitId))
  }),
  'an attempt begins when nothing of the one before runs': ofEachStart(() => {
    const byJob = new Map<JobId, Process[]>()
    return (process) => {
      const { jobId, unitId, attempt } = process.order
      const before = byJob.get(jobId) ?? []
      const other = before.find(
        ({ order, beganMs, endedMs }) =>
          order.attempt !== attempt && beganMs < process.endedMs && process.beganMs < endedMs,
      )
      before.push(process)
      byJob.set(jobId, before)
      return other && `${unitId} and ${other.order.unitId} ran at the same time`
    }
  }),
  'what is submitted under one key runs once': ofEachStart((grid) => {
    const ran = new Map<string, JobId>()
    return ({ order }) => {
      const id = submittedIdOf(order.jobId)
      const key = grid.keys.get(id)
      if (key === undefined) return undefined
      if (!ran.has(key)) ran.set(key, id)
      return ran.get(key) === id ? undefined : `${id} and ${ran.get(key)} run under the key ${key}`
    }
  }),
  'a job starts after those that it comes after': ofEachStart((grid) => ({ order }) => {
    const [submitted] = grid.logOf(submittedIdOf(order.jobId)) ?? []
    for (const { job, on } of (submitted && viewOf([submitted])?.description.after) ?? []) {
      const end = grid.logOf(job)?.at(-1)
      if (end?.type !== 'ended') return `${order.unitId} was started before ${job} had ended`
      if (on !== 'any' && (on === 'done') !== (end.state === 'done'))
        return `${order.unitId} was started though ${job} ended as ${end.state}`
    }
    return undefined
  }),
  'no core is promised twice': ofEachWrite((id, machine) => {
    const cores = promisedOn(machine).reduce((sum, order) => sum + (order.reserved ? 0 : order.cores), 0)
    return cores > machine.cores ? `${id} has ${machine.cores} cores and promised ${cores}` : undefined
  }),
  'no core is used twice': ofEachStart((grid) => ({ order, beganMs }) => {
    const node = order.peers[order.index]!
    const { started, cores } = grid.machines.get(node)!
    const running = started.filter((other) => other.beganMs <= beganMs && beganMs < other.endedMs)
    const used = running.reduce((sum, other) => sum + other.order.cores, 0)
    return used > cores ? `${node} has ${cores} cores, and with ${order.unitId} ${used} are used` : undefined
  }),
  'no core is promised twice for a time to come': ofEachWrite((id, machine) => {
    const promised = promisedOn(machine)
    const reserved = promised.flatMap((order) => order.reserved ?? [])
    if (reserved.length === 0) return undefined
    // What began earlier counts from the last promise on.
    const sinceMs = Math.max(...promised.map(({ unitId }) => machine.unitLogs.get(unitId)![0]!.atMs))
    for (const { fromMs } of reserved) {
      const atMs = Math.max(fromMs, sinceMs)
      const cores = promised.reduce((sum, order) => sum + coresAt(order, atMs, machine), 0)
      if (cores > machine.cores) return `${id} has ${machine.cores} cores and promised ${cores} at ${atMs}`
    }
    return undefined
  }),
  'a confirmed reservation holds unless its node dies': remembering((grid) => {
    const others = new Set<JobId>()
    return () => {
      for (const jobId of grid.acknowledged.keys()) {
        const log = others.has(jobId) ? [] : (grid.logOf(jobId) ?? [])
        if (log.length > 0 && !isReservation(log)) others.add(jobId)
        const view = isReservation(log) ? viewOf(log) : undefined
        if (!view?.reserved || view.placement !== 'placed' || view.cancelling || isFinal(view.state)) continue
        for (const { state, node, unitId, isGivenBack } of view.units) {
          const kept = grid.machines.get(node!)?.unitLogs.get(unitId!) ?? []
          const isKept = isPromised(kept) || (kept.at(-1)?.atMs ?? 0) >= view.reserved.untilMs
          if ((state === 'starting' || state === 'running') && !isGivenBack && !isKept)
            return `${node} does not keep ${unitId}, and was not lost`
        }
      }
      return undefined
    }
  }),
  'a node that drains takes no unit': (grid) => {
    for (const [id, { maintenance, unitLogs }] of grid.machines)
      for (const { fromMs, untilMs = Infinity } of maintenance)
        for (const [unitId, [first]] of unitLogs)
          if (first?.type === 'confirmed' && !first.order.reserved && fromMs <= first.atMs && first.atMs < untilMs)
            return `${id} took ${unitId} during its maintenance`
    return undefined
  },
  'a gang starts only when all have confirmed': ofEachStart((grid) => ({ order, beganMs }) => {
    const missing = order.peers.findIndex((peer, index) => {
      const confirmedMs = grid.machines.get(peer)!.confirmedMs.get(`${order.jobId}.${order.attempt}.${index}`)
      return !(confirmedMs! <= beganMs)
    })
    if (missing === -1 || missing >= gangSize(grid, order)) return undefined
    return `${order.unitId} was started, unit ${missing} had not confirmed`
  }),
  'more units start only once their job has taken them': ofEachStart((grid) => ({ order }) => {
    if (order.array || order.index < gangSize(grid, order)) return undefined
    const hasJoined = logOf(grid, order.jobId).some(
      (event) => event.type === 'joined' && event.attempt === order.attempt && event.units.includes(order.index),
    )
    return hasJoined ? undefined : `${order.unitId} was started and has not joined`
  }),
}

/** What must hold once the faults are over and everything has had time to end. */
export const FINALLY: Readonly<Record<string, Check>> = {
  'an acknowledged job is never lost and ends': (grid) => {
    for (const jobId of grid.acknowledged.keys()) {
      const log = grid.logOf(jobId)
      if (!log || log.length === 0) return `job ${jobId} is gone`
      const gap = Array.from(log).findIndex((event, index) => event?.number !== index + 1)
      if (gap !== -1) return `the log of ${jobId} has a gap at ${gap + 1}`
      const view = viewOf(log)!
      if (!isFinal(view.state)) return `job ${jobId} is still ${view.state}: ${view.reason}`
      if (log.filter((event) => event.type === 'ended').length !== 1) return `job ${jobId} ended more than once`
    }
    return undefined
  },
  'an array stands as its elements do': (grid) => {
    for (const jobId of grid.acknowledged.keys()) {
      const array = viewOf(grid.logOf(jobId) ?? [])?.array
      if (!array) continue
      const told = new Map(groupsOf(array).map(({ state, count }) => [state, count]))
      for (const [id, log] of placedLogs(grid, jobId)) {
        const { state } = viewOf(log)!
        if (!isFinal(state)) return `${id} is still ${state}, and its array has ended`
        told.set(state, told.get(state)! - 1)
      }
      if ([...told.values()].some((count) => count !== 0)) return `${jobId} tells other states than its elements have`
    }
    return undefined
  },
  'every exit is told as it was': (grid) => {
    for (const [jobId, log] of allPlacedLogs(grid))
      for (const event of log) {
        if (event.type !== 'unit-exited') continue
        const process = grid.machines
          .get(event.node)!
          .processes.get(`${jobId}.${event.attempt}.${event.unit}` as UnitId)
        if (event.exit.kind === 'unstartable' ? process !== undefined : !sameExit(process?.exit, event.exit))
          return `unit ${event.unit} of ${jobId}: ${JSON.stringify(event.exit)}, in truth ${JSON.stringify(process?.exit)}`
      }
    return undefined
  },
  'whatever ran is accounted for once': (grid) => {
    for (const [node, machine] of grid.machines)
      for (const process of grid.services.has(node) ? machine.started : []) {
        const { unitId, controller: home } = process.order
        const recordsOf = (holders: readonly PeerId[]): UsageRecord[] =>
          holders.flatMap((holder) => grid.machines.get(holder)!.ledger.get(unitId) ?? [])
        const keepers = grid.replicasOf(home).findLast((holders) => 2 * recordsOf(holders).length > holders.length)
        if (keepers === undefined) return `most of those who control the jobs of ${home} have no record of ${unitId}`
        const kept = recordsOf(keepers)
        const told = new Set(kept.map((record) => JSON.stringify(record)))
        const { usage, node: toldNode } = kept[0]!
        if (told.size !== 1 || toldNode !== node || usage.userMs !== usedMs(process))
          return `${unitId} used ${usedMs(process)} ms on ${node}, and its records say ${[...told].join(' and ')}`
      }
    return undefined
  },
  'a placed gang starts whole': (grid) => {
    const ran = new Set(startedOn(grid).map(({ order }) => order.unitId))
    for (const [jobId, log] of allPlacedLogs(grid)) {
      const view = viewOf(log)
      if (!view || view.placement !== 'placed' || view.cancelling || view.state === 'lost') continue
      const idle = ownUnits(view).find(({ unitId }) => !ran.has(unitId!))
      if (idle) return `unit ${idle.index} of ${view.units.length} of ${jobId} never ran`
    }
    return undefined
  },
  'units know of each other what the log says': (grid) => {
    for (const { order, lineup } of startedOn(grid)) {
      const view = lineup && viewOf(logOf(grid, order.jobId).slice(0, lineup.asOf))
      const known = lineup && lineupText(lineup)
      const told = view && lineupText(peerListOf(view)!)
      if (known !== told) return `${order.unitId} knows of ${known}, and there are ${told}`
    }
    return undefined
  },
  'a job that lost a node begins anew as often as it may': (grid) => {
    for (const [jobId, log] of allPlacedLogs(grid)) {
      const view = viewOf(log)
      if (!view || view.cancelling) continue
      const { retried, state } = view
      const { retries } = view.description
      if (retried.nodeLoss > retries.nodeLoss || retried.exit > retries.exit) return `${jobId} began anew too often`
      // What ran at its home before there was a board has no lease: nobody else can be sure that it is over.
      if (view.units.some((unit) => unit.state === 'lost' && !unit.leaseMs && unit.node === view.controller)) continue
      const isLeft = state === 'lost' ? retried.nodeLoss < retries.nodeLoss : retried.exit < retries.exit
      if (isLeft && (state === 'lost' || state === 'failed'))
        return `${jobId} is ${state} after ${JSON.stringify(retried)} of ${JSON.stringify(retries)}`
    }
    return undefined
  },
  'what was saved of a job is not done again': (grid) => {
    for (const { order, doneMs } of startedOn(grid)) {
      const before = order.checkpoint ? lastCheckpoint(grid, order) : undefined
      if (before === undefined || order.index >= before.unitsCount) continue
      const key = workKey(order.jobId, before.checkpoint, order.index)
      const promised = [...grid.machines.values()].map(({ work }) => work.promised.get(key) ?? Infinity)
      const savedMs = Math.min(...promised)
      if (!(doneMs >= savedMs))
        return `${order.unitId} began with ${doneMs} ms of its work, and ${savedMs} ms were saved`
    }
    return undefined
  },
  'nothing is left behind': (grid) => {
    for (const [id, machine] of grid.machines) {
      if (machine.running.length > 0) return `${machine.running[0]!.unitId} still runs on ${id}`
      const free = grid.services.get(id)?.attributes()['FreeCores'] ?? machine.cores
      if (free !== machine.cores) return `${id} has ${free} of ${machine.cores} cores free`
    }
    return undefined
  },
  'a feed gives the log': (grid) => {
    for (const [jobId, got] of grid.feeds) {
      const log = grid.logOf(jobId) ?? []
      if (words(got) !== words(log)) return `${jobId}: the feed gave ${words(got)}, the log has ${words(log)}`
    }
    return undefined
  },
}

/** A check with a memory for each grid: a large one is looked at every second, and little of it has changed. What was broken stays so. */
function remembering(begin: (grid: JobsGrid) => () => string | undefined): Check {
  const looks = new WeakMap<JobsGrid, { readonly look: () => string | undefined; broken?: string | undefined }>()
  return (grid) => {
    if (!looks.has(grid)) looks.set(grid, { look: begin(grid) })
    const memory = looks.get(grid)!
    return (memory.broken ??= memory.look())
  }
}

/** Looks at each process once, when it has just started. */
function ofEachStart(make: (grid: JobsGrid) => (process: Process) => string | undefined): Check {
  return remembering((grid) => {
    const check = make(grid)
    const seenCounts: number[] = []
    return () => {
      let [at, broken] = [0, undefined as string | undefined]
      for (const { started } of grid.machines.values()) {
        for (let next = seenCounts[at] ?? 0; next < started.length; next++) broken ??= check(started[next]!)
        seenCounts[at++] = started.length
      }
      return broken
    }
  })
}

/** Looks at the machines that have written something down. */
function ofEachWrite(check: (id: PeerId, machine: Machine) => string | undefined): Check {
  return remembering((grid) => {
    const seenCounts: number[] = []
    return () => {
      let [at, broken] = [0, undefined as string | undefined]
      for (const [id, machine] of grid.machines) {
        if (machine.writeCount !== seenCounts[at]) broken ??= check(id, machine)
        seenCounts[at++] = machine.writeCount
      }
      return broken
    }
  })
}

/** What is placed as one: the job itself, or each element of an array, with its log. */
function placedLogs(grid: JobsGrid, jobId: JobId): readonly (readonly [JobId, readonly JobEvent[]])[] {
  const log = grid.logOf(jobId) ?? []
  const array = viewOf(log)?.description.array
  if (!array) return [[jobId, log]]
  return [...indexesOf(array)].map((element) => [elementIdOf(jobId, element), elementEvents(log, element)])
}

/** Of all jobs that run something. */
function allPlacedLogs(grid: JobsGrid): readonly (readonly [JobId, readonly JobEvent[]])[] {
  const jobIds = [...grid.acknowledged.keys()].filter((jobId) => !isReservation(grid.logOf(jobId) ?? []))
  return jobIds.flatMap((jobId) => placedLogs(grid, jobId))
}

/** With how many units an attempt began; those that joined later did so one by one. */
function gangSize(grid: JobsGrid, { jobId, attempt }: UnitOrder): number {
  const matched = logOf(grid, jobId).find((event) => event.type === 'matched' && event.attempt === attempt)
  return matched?.type === 'matched' ? matched.nodes.length : Infinity
}

/** The last that was there when an attempt was made. */
function lastCheckpoint(grid: JobsGrid, { jobId, attempt }: UnitOrder): CheckpointedEvent | undefined {
  const log = logOf(grid, jobId)
  const matched = log.findIndex((event) => event.type === 'matched' && event.attempt === attempt)
  return log.slice(0, matched).findLast((event) => event.type === 'checkpointed')
}

type CheckpointedEvent = Extract<JobEvent, { readonly type: 'checkpointed' }>

/** Of a job or an element. */
function logOf(grid: JobsGrid, jobId: JobId): readonly JobEvent[] {
  const log = grid.logOf(submittedIdOf(jobId)) ?? []
  const element = parseElementId(jobId)?.element
  return element === undefined ? log : elementEvents(log, element)
}

function lineupText({ peers, absent = [] }: PeerList): string {
  return peers.flatMap((node, index) => (absent.includes(index) ? [] : [`${index}:${node}`])).join(' ')
}

function startedOn(grid: JobsGrid): Process[] {
  return [...grid.machines.values()].flatMap((machine) => machine.started)
}

function isPromised(log: readonly UnitEvent[]): boolean {
  return log.length > 0 && !log.some((event) => event?.type === 'exited' || event?.type === 'released')
}

function isReservation([first]: readonly JobEvent[]): boolean {
  const { description } = (first?.type === 'submitted' ? first.body : {}) as { readonly description?: object }
  return description !== undefined && 'reserve' in description
}

/** The orders of all units to which a machine has promised something; of one reservation the latest alone, which takes the room of the others. */
function promisedOn({ unitLogs }: Machine): readonly UnitOrder[] {
  const orders = [...unitLogs.values()].flatMap((log) => {
    const [first] = log
    return first?.type === 'confirmed' && isPromised(log) ? [first.order] : []
  })
  const isLatest = ({ reserved, jobId, attempt, index }: UnitOrder): boolean => {
    const isAfter = (other: UnitOrder): boolean =>
      other.attempt > attempt || (other.attempt === attempt && other.index > index)
    return !reserved || !orders.some((other) => other.jobId === jobId && isAfter(other))
  }
  return orders.filter(isLatest)
}

/** What such a unit has at a time to come, in Unix time: where it runs then, or may still run, or that is reserved. What runs in a reservation has the room of that. */
function coresAt(
  { unitId, cores, reserved, reservation, limits }: UnitOrder,
  atMs: number,
  { unitLogs }: Machine,
): number {
  if (reservation !== undefined) return 0
  if (reserved) return reserved.fromMs <= atMs && atMs < reserved.untilMs ? cores : 0
  return unitLogs.get(unitId)![0]!.atMs + (limits.timeMs ?? Infinity) > atMs ? cores : 0
}

function sameExit(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}

function words(events: readonly JobEvent[]): string {
  return events.map((event) => `${event.number}:${event.type}`).join(' ')
}
