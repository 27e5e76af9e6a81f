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
  publicEvent,
  hasElement,
  type Dependency,
  type JobEvent,
  type JobId,
  type JobAgent,
  type PeerList,
  type UnitEvent,
  type UnitExit,
  type UnitId,
  type UnitOrder,
  type UsageRecord,
} from '../../aem/protocol/index.ts'
import { EVICTED } from '../../aem/protocol/worker/index.ts'
import { runsOf, usedMs, type Machine, type Process } from './machine.ts'
import { workKey } from './checkpoints.ts'

/** The observable state of a grid that runs jobs, which the invariants are checked against. */
export interface JobsGrid {
  readonly machines: ReadonlyMap<PeerId, Machine>
  /** The job services of live daemons. Daemons that are down at the end count as permanently lost. */
  readonly services: ReadonlyMap<PeerId, JobAgent>
  /** Acknowledged jobs, with the node that acknowledged each. */
  readonly acknowledged: ReadonlyMap<JobId, PeerId>
  /** Each job's idempotency key. */
  readonly keys: ReadonlyMap<JobId, string>
  /** The events delivered to each job's watcher. */
  readonly feeds: ReadonlyMap<JobId, readonly JobEvent[]>
  /** Returns every set of nodes that was allowed to control a submit node's jobs, oldest first. */
  replicasOf(origin: PeerId): readonly (readonly PeerId[])[]
  /** Returns a job's stored log. */
  logOf(jobId: JobId): readonly JobEvent[] | undefined
}

type Check = (grid: JobsGrid) => string | undefined

/** The invariants that must hold at every moment. Each check describes its violation or returns undefined. */
export const ALWAYS: Readonly<Record<string, Check>> = {
  'no unit runs twice': checkEachStart(() => {
    const seen = new Set<UnitId>()
    return ({ order: { unitId } }) => (seen.has(unitId) ? `${unitId} was started again` : void seen.add(unitId))
  }),
  'attempts of a job never overlap': checkEachStart(() => {
    const byJob = new Map<JobId, Process[]>()
    return (process) => {
      const { jobId, unitId, attempt, service, index } = process.order
      // Each slot of a service has its own attempts.
      const key = service ? `${jobId}.${index}` : jobId
      const before = byJob.get(key) ?? []
      const other = before.find((one) =>
        one.order.attempt < attempt
          ? ranAfterStartOf(one, process)
          : one.order.attempt > attempt && ranAfterStartOf(process, one),
      )
      before.push(process)
      byJob.set(key, before)
      return other && `${unitId} and ${other.order.unitId} ran at the same time`
    }
  }, 'continued'),
  'a standby service has at most one active copy': checkEachStart(() => {
    const copies = new Set<Process>()
    return (process) => {
      const { jobId, unitId, service } = process.order
      if (!service?.standby) return undefined
      const other = [...copies.add(process)]
        .filter((one) => one !== process && one.order.jobId === jobId)
        .find((one) => (one.beganMs <= process.beganMs ? ranAfterStartOf(one, process) : ranAfterStartOf(process, one)))
      return other && `${unitId} and ${other.order.unitId} were both active`
    }
  }, 'continued'),
  'an idempotency key runs only one job': checkEachStart((grid) => {
    const ran = new Map<string, JobId>()
    return ({ order }) => {
      const id = submittedIdOf(order.jobId)
      const key = grid.keys.get(id)
      if (key === undefined) return undefined
      if (!ran.has(key)) ran.set(key, id)
      return ran.get(key) === id ? undefined : `${id} and ${ran.get(key)} run under the key ${key}`
    }
  }),
  'a job starts after its dependencies': checkEachStart((grid) => ({ order }) => {
    const [submitted] = grid.logOf(submittedIdOf(order.jobId)) ?? []
    const { after = [], afterMode, singleton } = (submitted && viewOf([submitted])?.description) ?? {}
    const problems = after.flatMap((one) => unmetDependency(one, order, grid.logOf(submittedIdOf(one.job)) ?? []) ?? [])
    return afterMode === 'any' && (singleton || problems.length < after.length) ? undefined : problems[0]
  }),
  'no core is allocated twice': checkEachWrite((id, machine) => {
    const cores = allocationsOn(machine).reduce((sum, order) => sum + (order.reserved ? 0 : order.cores), 0)
    return cores > machine.cores ? `${id} has ${machine.cores} cores and allocated ${cores}` : undefined
  }),
  'no core is used twice': checkEachStart((grid) => ({ order, beganMs }) => {
    const node = order.peers[order.index]!
    const { started, cores } = grid.machines.get(node)!
    const running = started.filter((other) => other.beganMs <= beganMs && beganMs < other.endedMs)
    const used = running.reduce((sum, other) => sum + other.order.cores, 0)
    return used > cores ? `${node} has ${cores} cores, and with ${order.unitId} ${used} are used` : undefined
  }),
  'an array keeps to its concurrency limit': checkEachStart((grid) => {
    const limits = new Map<JobId, number>()
    return ({ order, beganMs }) => {
      const id = submittedIdOf(order.jobId)
      const view = order.array && !limits.has(id) ? viewOf(grid.logOf(id)?.slice(0, 1) ?? []) : undefined
      if (view) limits.set(id, view.description.array?.atOnce ?? Infinity)
      const limit = limits.get(id) ?? Infinity
      if (limit === Infinity || order.revision !== undefined) return undefined
      const units = startedOn(grid)
        .filter((other) => other.order.jobId.startsWith(id))
        .filter((other) => runsOf(other).some(({ fromMs, untilMs }) => fromMs <= beganMs && beganMs < untilMs))
        .map((other) => other.order)
      // The units of a parallel element share one slot. A second attempt, or a second copy of a unit, takes another.
      const attempts = new Set(units.map(({ jobId, attempt }) => `${jobId}.${attempt}`))
      const copiesCount = units.length - new Set(units.map(({ unitId }) => unitId)).size
      const length = attempts.size + copiesCount
      return length > limit ? `${length} elements ran at once with ${order.unitId}, and ${limit} may` : undefined
    }
  }),
  'no core is reserved twice': checkEachWrite((id, machine) => {
    for (const { atMs, orders } of reservationStarts(machine)) {
      const cores = orders.reduce((sum, order) => sum + order.cores, 0)
      if (cores > machine.cores) return `${id} has ${machine.cores} cores and allocated ${cores} at ${atMs}`
    }
    return undefined
  }),
  'no GPU is allocated twice': checkEachWrite((id, machine) => {
    if (machine.gpus.length === 0) return undefined
    return gpuConflict(
      id,
      machine,
      allocationsOn(machine).filter(({ reserved }) => !reserved),
    )
  }),
  'no GPU is reserved twice': checkEachWrite((id, machine) => {
    if (machine.gpus.length === 0) return undefined
    return reservationStarts(machine)
      .map(({ orders }) => gpuConflict(id, machine, orders))
      .find(Boolean)
  }),
  'a confirmed reservation holds unless its node dies': incremental((grid) => {
    const others = new Set<JobId>()
    return () => {
      for (const jobId of grid.acknowledged.keys()) {
        const log = others.has(jobId) ? [] : (grid.logOf(jobId) ?? [])
        if (log.length > 0 && !isReservation(log)) others.add(jobId)
        const view = isReservation(log) ? viewOf(log) : undefined
        if (!view?.reserved || view.placement !== 'placed' || view.cancelling || isFinal(view.state)) continue
        for (const { state, node, unitId, isGivenBack } of view.units) {
          const kept = grid.machines.get(node!)?.unitLogs.get(unitId!) ?? []
          const isKept = isAllocated(kept) || (kept.at(-1)?.atMs ?? 0) >= view.reserved.untilMs
          if ((state === 'starting' || state === 'running') && !isGivenBack && !isKept)
            return `${node} dropped ${unitId} although it was not lost`
        }
      }
      return undefined
    }
  }),
  'a draining node accepts no unit': (grid) => {
    for (const [id, { maintenance, unitLogs }] of grid.machines)
      for (const { fromMs, untilMs = Infinity } of maintenance)
        for (const [unitId, [first]] of unitLogs)
          if (first?.type === 'confirmed' && !first.order.reserved && fromMs <= first.atMs && first.atMs < untilMs)
            return `${id} took ${unitId} during its maintenance`
    return undefined
  },
  'a gang starts only when all have confirmed': checkEachStart((grid) => ({ order, beganMs }) => {
    const missing = order.peers.findIndex((peer, index) => {
      const confirmedMs = grid.machines.get(peer)!.confirmedMs.get(`${order.jobId}.${order.attempt}.${index}`)
      return !(confirmedMs! <= beganMs)
    })
    if (order.service || missing === -1 || missing >= gangSize(grid, order)) return undefined
    return `${order.unitId} was started before unit ${missing} was confirmed`
  }),
  'added units start only after joining their job': checkEachStart((grid) => ({ order }) => {
    if (order.array || order.index < gangSize(grid, order)) return undefined
    const hasJoined = logOf(grid, order.jobId).some(
      (event) => event.type === 'joined' && event.attempt === order.attempt && event.units.includes(order.index),
    )
    return hasJoined ? undefined : `${order.unitId} was started before it joined`
  }),
}

/** The invariants that must hold after the faults have stopped and all jobs have had time to finish. */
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
  'an array reports the states of its elements': (grid) => {
    for (const jobId of grid.acknowledged.keys()) {
      const array = viewOf(grid.logOf(jobId) ?? [])?.array
      if (!array) continue
      const reported = new Map(groupsOf(array).map(({ state, count }) => [state, count]))
      for (const [id, log] of placedLogs(grid, jobId)) {
        const { state } = viewOf(log)!
        if (!isFinal(state)) return `${id} is still ${state}, and its array has ended`
        reported.set(state, reported.get(state)! - 1)
      }
      if ([...reported.values()].some((count) => count !== 0))
        return `the state counts of ${jobId} differ from its elements`
    }
    return undefined
  },
  'an element starts only where the log has placed it': (grid) => {
    for (const { order } of startedOn(grid)) {
      const { array, jobId, unitId, attempt, peers, index } = order
      const isPlacement = (event: JobEvent): boolean =>
        event.type === 'matched' && event.attempt === attempt && event.nodes[index] === peers[index]
      if (array && !logOf(grid, jobId).some(isPlacement))
        return `the log does not show that ${unitId} ran on ${peers[index]}`
    }
    return undefined
  },
  'an acknowledged result is never lost': (grid) => {
    for (const { acknowledgedResults } of grid.machines.values())
      for (const [jobId, code] of acknowledgedResults) {
        const { attempt, exitCode } = viewOf(logOf(grid, jobId)) ?? {}
        if (attempt !== 1 || exitCode !== code)
          return `${jobId} was acknowledged with exit code ${code}, but the log has ${exitCode} from attempt ${attempt}`
      }
    return undefined
  },
  'every exit is reported correctly': (grid) => {
    for (const [jobId, log] of allPlacedLogs(grid))
      for (const event of log) {
        if (event.type !== 'unit-exited') continue
        const machine = grid.machines.get(event.node)!
        const unitId = `${jobId}.${event.attempt}.${event.unit}` as UnitId
        const process = machine.processes.get(unitId)
        // A worker reports an eviction whatever the process returns, and also if it has not started yet.
        const isEviction = event.exit.kind === 'vanished' && event.exit.reason.startsWith(EVICTED)
        if (isEviction && (process === undefined || process.exit)) continue
        if (process?.exit && namesLoggedStop(event.exit, machine.unitLogs.get(unitId))) continue
        if (event.exit.kind === 'unstartable' ? process !== undefined : !sameExit(process?.exit, event.exit))
          return `unit ${event.unit} of ${jobId}: reported ${JSON.stringify(event.exit)}, actual ${JSON.stringify(process?.exit)}`
      }
    return undefined
  },
  'every unit is accounted for exactly once': (grid) => {
    for (const [node, machine] of grid.machines)
      for (const process of grid.services.has(node) ? machine.started : []) {
        const { unitId, controller: origin } = process.order
        if (machine.journals.erased.has(unitId)) continue
        const recordsOf = (holders: readonly PeerId[]): UsageRecord[] =>
          holders.flatMap((holder) => grid.machines.get(holder)!.ledger.get(unitId) ?? [])
        const replicas = grid.replicasOf(origin).findLast((holders) => 2 * recordsOf(holders).length > holders.length)
        if (replicas === undefined)
          return `no majority of the job log replicas of ${origin} has a usage record for ${unitId}`
        const kept = recordsOf(replicas)
        // An element's row in a packed record has another signature than a record of its own.
        const reported = new Set(kept.map((record) => JSON.stringify({ ...record, signature: undefined })))
        const { usage, node: reportedNode } = kept[0]!
        if (reported.size !== 1 || reportedNode !== node || usage.userMs !== usedMs(process))
          return `${unitId} used ${usedMs(process)} ms on ${node}, and its records say ${[...reported].join(' and ')}`
      }
    return undefined
  },
  'all units of a placed gang start': (grid) => {
    const ran = new Set(startedOn(grid).map(({ order }) => order.unitId))
    for (const [jobId, log] of allPlacedLogs(grid)) {
      const view = viewOf(log)
      if (!view || view.placement !== 'placed' || view.cancelling || view.state === 'lost') continue
      const idle = ownUnits(view).find(({ unitId }) => !ran.has(unitId!))
      if (idle) return `unit ${idle.index} of ${view.units.length} of ${jobId} never ran`
    }
    return undefined
  },
  'peer lists match the job log': (grid) => {
    for (const { order, peerList } of startedOn(grid)) {
      const view = peerList && viewOf(logOf(grid, order.jobId).slice(0, peerList.asOf))
      const known = peerList && peerListText(peerList)
      const reported = view && peerListText(peerListOf(view)!)
      if (known !== reported) return `${order.unitId} has the peer list ${known}, but the log says ${reported}`
    }
    return undefined
  },
  'a job is retried exactly as often as allowed': (grid) => {
    for (const [jobId, log] of allPlacedLogs(grid)) {
      const view = viewOf(log)
      if (!view || view.cancelling) continue
      const { retried, state } = view
      const { retries } = view.description
      if (retried.nodeLoss > retries.nodeLoss || retried.exit > retries.exit) return `${jobId} was retried too often`
      // A unit started on the submit node before its log was replicated has no lease. No other node can be sure that it
      // has stopped, so it is not retried.
      if (view.units.some((unit) => unit.state === 'lost' && !unit.leaseMs && unit.node === view.controller)) continue
      const isLeft = state === 'lost' ? retried.nodeLoss < retries.nodeLoss : retried.exit < retries.exit
      if (isLeft && (state === 'lost' || state === 'failed'))
        return `${jobId} is ${state} after ${JSON.stringify(retried)} of ${JSON.stringify(retries)}`
    }
    return undefined
  },
  'checkpointed work is not repeated': (grid) => {
    for (const { order, doneMs } of startedOn(grid)) {
      const before = order.checkpoint || order.isResumable ? lastCheckpoint(grid, order) : undefined
      if (before === undefined || order.index >= before.unitsCount) continue
      const key = workKey(order.jobId, before.checkpoint, order.tasks && !order.checkpoint ? 0 : order.index)
      const saved = [...grid.machines.values()].map(({ work }) => work.saved.get(key) ?? Infinity)
      const savedMs = Math.min(...saved)
      if (!(doneMs >= savedMs))
        return `${order.unitId} began with ${doneMs} ms of its work, and ${savedMs} ms were saved`
    }
    return undefined
  },
  'no attempt starts from mixed rounds or from a cut taken while another unit ran': (grid) => {
    const orders = startedOn(grid).map(({ order }) => order)
    for (const order of orders.filter(({ checkpoint }) => checkpoint)) {
      const { jobId, attempt, unitId, index, saved } = order
      const first = orders.find((other) => other.jobId === jobId && other.attempt === attempt && other.saved)
      const number = first?.saved?.checkpoint
      const event = logOf(grid, jobId).find((one) => one.type === 'checkpointed' && one.checkpoint === number)
      if (event?.type !== 'checkpointed' || (index >= event.unitsCount && !order.tasks)) continue
      if (saved?.checkpoint !== number) return `${unitId} did not start from checkpoint ${number} like its peers`
      const runner = event.unitsCount > 1 ? findUnitRunningInCut(grid, jobId, event) : undefined
      if (runner !== undefined) return `${unitId} started from checkpoint ${number}, captured while ${runner} ran`
    }
    return undefined
  },
  'no process or allocation is leaked': (grid) => {
    for (const [id, machine] of grid.machines) {
      if (machine.running.length > 0) return `${machine.running[0]!.unitId} still runs on ${id}`
      const free = grid.services.get(id)?.attributes()['FreeCores'] ?? machine.cores
      if (free !== machine.cores) return `${id} has ${free} of ${machine.cores} cores free`
    }
    return undefined
  },
  'an event feed matches the job log': (grid) => {
    for (const [jobId, got] of grid.feeds) {
      const log = (grid.logOf(jobId) ?? []).map(publicEvent)
      if (words(got) !== words(log)) return `${jobId}: the feed gave ${words(got)}, the log has ${words(log)}`
    }
    return undefined
  },
}

/**
 * Makes a check incremental by giving it state for each grid, because a large grid is checked every second and changes
 * little. A violation, once found, is reported from then on.
 */
function incremental(begin: (grid: JobsGrid) => () => string | undefined): Check {
  const looks = new WeakMap<JobsGrid, { readonly look: () => string | undefined; broken?: string | undefined }>()
  return (grid) => {
    if (!looks.has(grid)) looks.set(grid, { look: begin(grid) })
    const memory = looks.get(grid)!
    return (memory.broken ??= memory.look())
  }
}

/** Returns a check that examines each process once, soon after it starts, or also after each thaw. */
function checkEachStart(
  make: (grid: JobsGrid) => (process: Process) => string | undefined,
  list: 'started' | 'continued' = 'started',
): Check {
  return incremental((grid) => {
    const check = make(grid)
    const seenCounts: number[] = []
    return () => {
      let [at, broken] = [0, undefined as string | undefined]
      for (const { [list]: started } of grid.machines.values()) {
        for (let next = seenCounts[at] ?? 0; next < started.length; next++) broken ??= check(started[next]!)
        seenCounts[at++] = started.length
      }
      return broken
    }
  })
}

/** Returns whether an earlier attempt ran at any time after a later one had started, even if that one was frozen or over. */
function ranAfterStartOf(earlier: Process, later: Process): boolean {
  return runsOf(earlier).some(({ untilMs }) => later.beganMs < untilMs)
}

/** Returns a check that examines only the machines whose logs have changed. */
function checkEachWrite(check: (id: PeerId, machine: Machine) => string | undefined): Check {
  return incremental((grid) => {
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

/** Returns the id and log of a job or, for an array, of each element. */
function placedLogs(grid: JobsGrid, jobId: JobId): readonly (readonly [JobId, readonly JobEvent[]])[] {
  const log = grid.logOf(jobId) ?? []
  const array = viewOf(log)?.description.array
  if (!array) return [[jobId, log]]
  return [...indexesOf(array)].map((element) => [elementIdOf(jobId, element), elementEvents(log, element)])
}

/** Returns the logs of all jobs and array elements, excluding reservations. */
function allPlacedLogs(grid: JobsGrid): readonly (readonly [JobId, readonly JobEvent[]])[] {
  const jobIds = [...grid.acknowledged.keys()].filter((jobId) => !isReservation(grid.logOf(jobId) ?? []))
  return jobIds.flatMap((jobId) => placedLogs(grid, jobId))
}

/** Returns the number of units that an attempt started with. Later units join individually. */
function gangSize(grid: JobsGrid, { jobId, attempt }: UnitOrder): number {
  const matched = logOf(grid, jobId).find((event) => event.type === 'matched' && event.attempt === attempt)
  return matched?.type === 'matched' ? matched.nodes.length : Infinity
}

/** Returns the last checkpoint taken before an attempt was placed. */
function lastCheckpoint(grid: JobsGrid, { jobId, attempt }: UnitOrder): CheckpointedEvent | undefined {
  const log = logOf(grid, jobId)
  const matched = log.findIndex((event) => event.type === 'matched' && event.attempt === attempt)
  return log.slice(0, matched).findLast((event) => event.type === 'checkpointed')
}

/** Returns a unit that ran between the first and the last capture of a checkpoint, if there is one. */
function findUnitRunningInCut(grid: JobsGrid, jobId: JobId, event: CheckpointedEvent): string | undefined {
  const keys = Array.from({ length: event.unitsCount }, (_, place) => workKey(jobId, event.checkpoint, place))
  const works = [...grid.machines.values()].map(({ work }) => work)
  const captures = works.flatMap((work) => work.captures).filter(({ key }) => keys.includes(key))
  const times = captures.map(({ atMs }) => atMs)
  const firstMs = Math.min(...times)
  const freezes = works.flatMap((work) => work.freezes)
  const processes = startedOn(grid)
  const endOf = (unitId: string): number => processes.find(({ order }) => order.unitId === unitId)?.endedMs ?? 0
  // The sandbox of a unit that had ended before is the same whenever it is captured.
  const live = captures.filter(({ unitId }) => endOf(unitId) > firstMs)
  const lastMs = Math.max(...live.map(({ atMs }) => atMs))
  const isStill = (unitId: string): boolean =>
    freezes.some(
      (one) => one.unitId === unitId && one.fromMs <= firstMs && one.untilMs >= Math.min(lastMs, endOf(unitId)),
    )
  return live.find(({ unitId }) => !isStill(unitId))?.unitId
}

type CheckpointedEvent = Extract<JobEvent, { readonly type: 'checkpointed' }>

/** Returns the log of a job or an array element. */
function logOf(grid: JobsGrid, jobId: JobId): readonly JobEvent[] {
  const log = grid.logOf(submittedIdOf(jobId)) ?? []
  const element = parseElementId(jobId)?.element
  return element === undefined ? log : elementEvents(log, element)
}

function peerListText({ peers, absent = [] }: PeerList): string {
  return peers.flatMap((node, index) => (absent.includes(index) ? [] : [`${index}:${node}`])).join(' ')
}

function startedOn(grid: JobsGrid): Process[] {
  return [...grid.machines.values()].flatMap((machine) => machine.started)
}

function isAllocated(log: readonly UnitEvent[]): boolean {
  return log.length > 0 && !log.some((event) => event?.type === 'exited' || event?.type === 'released')
}

function isReservation([first]: readonly JobEvent[]): boolean {
  const { description } = (first?.type === 'submitted' ? first.body : {}) as { readonly description?: object }
  return description !== undefined && 'reserve' in description
}

/**
 * Returns the orders of all units with an allocation on a machine. Only a reservation's latest order counts, because it
 * replaces the earlier ones.
 */
function allocationsOn({ unitLogs }: Machine): readonly UnitOrder[] {
  const orders = [...unitLogs.values()].flatMap((log) => {
    const [first] = log
    return first?.type === 'confirmed' && isAllocated(log) ? [first.order] : []
  })
  const isLatest = ({ reserved, jobId, attempt, index }: UnitOrder): boolean => {
    const isAfter = (other: UnitOrder): boolean =>
      other.attempt > attempt || (other.attempt === attempt && other.index > index)
    return !reserved || !orders.some((other) => other.jobId === jobId && isAfter(other))
  }
  return orders.filter(isLatest)
}

/** Describes a unit without the GPUs that it requested, or a GPU that these units cannot all have at once. */
function gpuConflict(node: PeerId, machine: Machine, orders: readonly UnitOrder[]): string | undefined {
  const short = orders.find(({ gpus, devices = [] }) => gpus && gpus.count !== devices.length)
  if (short) return `${short.unitId} does not have the number of GPUs that it requested`
  for (const { id, memoryBytes = 1 } of machine.gpus) {
    const users = orders.filter(({ devices }) => devices?.some((device) => device.id === id))
    const bytes = users.reduce((sum, { gpus }) => sum + (gpus?.memoryBytes ?? memoryBytes), 0)
    if (bytes > memoryBytes) return `GPU ${id} of ${node} went to ${users.map(({ unitId }) => unitId).join(' and ')}`
  }
  return undefined
}

/** Returns the start of each reservation on a machine, with the units that may occupy resources then. */
function reservationStarts(machine: Machine): { readonly atMs: number; readonly orders: readonly UnitOrder[] }[] {
  const allocated = allocationsOn(machine)
  // Check a reservation that has already begun at the time of the latest allocation.
  const sinceMs = Math.max(...allocated.map(({ unitId }) => machine.unitLogs.get(unitId)![0]!.atMs))
  return allocated
    .flatMap(({ reserved }) => (reserved ? Math.max(reserved.fromMs, sinceMs) : []))
    .map((atMs) => ({ atMs, orders: allocated.filter((order) => occupiesAt(order, atMs, machine)) }))
}

/**
 * Returns whether a unit may occupy resources at a future Unix time. A unit inside a reservation does not count, because
 * it uses those of the reservation.
 */
function occupiesAt(
  { unitId, reserved, reservation, limits }: UnitOrder,
  atMs: number,
  { unitLogs }: Machine,
): boolean {
  if (reservation !== undefined) return false
  if (reserved) return reserved.fromMs <= atMs && atMs < reserved.untilMs
  return unitLogs.get(unitId)![0]!.atMs + (limits.timeMs ?? Infinity) > atMs
}

/** Returns whether an exit gives the reason for which its worker has stopped the unit, in place of the process's status. */
function namesLoggedStop(exit: UnitExit, log: readonly UnitEvent[] = []): boolean {
  if (exit.kind !== 'timeout' && exit.kind !== 'signalled') return false
  return log.some((event) => event.type === 'stopping' && event.reason === exit.reason)
}

/** Compares a process's exit with its report, to which the worker may have added the origin of a signal. */
function sameExit(actual: UnitExit | undefined, reported: UnitExit): boolean {
  if (actual?.kind === 'signalled' && reported.kind === 'signalled') return actual.signal === reported.signal
  return JSON.stringify(actual) === JSON.stringify(reported)
}

function words(events: readonly JobEvent[]): string {
  return events.map((event) => `${event.number}:${event.type}`).join(' ')
}

/** Says how a unit's start breaks a dependency, given the log of the other job or of its array. */
function unmetDependency({ job, on }: Dependency, order: UnitOrder, log: readonly JobEvent[]): string | undefined {
  const element = parseElementId(job)?.element ?? (on === 'corresponding' ? order.array?.index : undefined)
  const array = viewOf(log.slice(0, 1))?.description.array
  const isElement = element !== undefined && array && hasElement(array, element)
  const events = isElement ? elementEvents(log, element) : log
  if (on === 'started' && viewOf(events)?.startedAtMs !== undefined) return undefined
  const end = events.at(-1)
  if (end?.type !== 'ended') return `${order.unitId} was started before ${job} had ended`
  const isMet = on === 'any' || on === 'started' || (on === 'failed') !== (end.state === 'done')
  return isMet ? undefined : `${order.unitId} was started though ${job} ended as ${end.state}`
}
