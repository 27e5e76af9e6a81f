// Measures scheduling cost on a node with thousands of queued units.
//
// The node has 128 busy cores and 100 users. Each sample ends one unit, charges its owner, and plans which units to
// start and what to reserve. Also measured: estimating the start of every queued unit (`roost why`), and adding a unit
// to a full queue.
//
// Baselines: a queue with 10% of the units (an n log n algorithm gives a ratio of about 13), and sorting an array of
// the same length.

import { FairShare } from '../aem/protocol/scheduling/fair-share.ts'
import type { Occupied } from '../aem/protocol/scheduling/request.ts'
import { UnitQueue } from '../aem/protocol/scheduling/unit-queue.ts'
import { seededRng } from '../overlay/index.ts'
import { header, quick, row, summary } from './support/report.ts'

const CORES = 128
const MEMORY_BYTES = 512 * 2 ** 30
const USERS_COUNT = 100
const SEED = 1
const SIZES = quick ? [100, 1_000] : [1_000, 10_000]
const ROUNDS_COUNT = quick ? 20 : 300
const WARM_UP_ROUNDS = quick ? 2 : 100
const HOUR_MS = 3_600_000

interface Samples {
  readonly plan: number[]
  readonly estimate: number[]
  readonly add: number[]
  readonly sort: number[]
}

function measure(countMax: number): Samples {
  const rng = seededRng(SEED)
  const shares = new FairShare(0)
  const queue = new UnitQueue(
    { capacity: { cores: CORES, memoryBytes: MEMORY_BYTES }, factorOf: (owner, nowMs) => shares.factor(owner, nowMs) },
    { countMax },
  )
  let running: (Occupied & { owner: string })[] = []
  let made = 0
  let nowMs = 0
  const add = (): void => {
    queue.add({
      unitId: `u${made++}`,
      owner: `user${rng.below(USERS_COUNT)}`,
      cores: 1 << rng.below(7),
      memoryBytes: rng.below(64) * 2 ** 30,
      ...(rng.below(5) === 0 ? {} : { limitMs: rng.below(24) * HOUR_MS + HOUR_MS }),
      priority: 0,
      queuedAtMs: nowMs,
    })
  }
  const state = (): Parameters<UnitQueue['plan']>[0] => {
    let [cores, memoryBytes] = [CORES, MEMORY_BYTES]
    for (const unit of running) {
      cores -= unit.cores
      memoryBytes -= unit.memoryBytes
    }
    return { nowMs, running, free: { cores, memoryBytes } }
  }
  while (queue.count < countMax) {
    nowMs += 1_000
    add()
  }
  const samples: Samples = { plan: [], estimate: [], add: [], sort: [] }
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS_COUNT; round++) {
    nowMs += 60_000
    const ended = running[rng.below(Math.max(1, running.length))]
    running = running.filter((unit) => unit !== ended)
    const numbers = Array.from({ length: countMax }, () => rng.real())
    const taken = {
      plan: timed(() => {
        if (ended) shares.charge(ended.owner, ((nowMs - ended.startedAtMs) / 1_000) * ended.cores, nowMs)
        for (const request of queue.plan(state()).starts) {
          queue.remove(request.unitId)
          const end = request.limitMs === undefined ? {} : { endsByMs: nowMs + request.limitMs }
          running.push({ ...request, startedAtMs: nowMs, ...end })
        }
      }),
      estimate: timed(() => queue.estimate(state())),
      sort: timed(() => numbers.sort((one, other) => one - other)),
      add: 0,
    }
    while (queue.count < countMax) add()
    taken.add = timed(add)
    if (round >= WARM_UP_ROUNDS)
      for (const name of ['plan', 'estimate', 'add', 'sort'] as const) samples[name].push(taken[name])
  }
  return samples
}

/** Runs an action and returns the CPU time it used, in milliseconds. */
function timed(action: () => unknown): number {
  const before = process.cpuUsage()
  action()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}

header('Scheduling cost on a node with thousands of queued units', {
  cores: CORES,
  users: USERS_COUNT,
  rounds: ROUNDS_COUNT,
  seed: SEED,
})
let smaller: Samples | undefined
for (const count of SIZES) {
  const samples = measure(count)
  const baseline = smaller && { plan: summary(smaller.plan).median, estimate: summary(smaller.estimate).median }
  console.log(`  ${count} queued units`)
  row('sort an array of the same length', samples.sort, 'cpu ms')
  row('plan after a unit ends', samples.plan, 'cpu ms', baseline?.plan)
  row('estimate all start times', samples.estimate, 'cpu ms', baseline?.estimate)
  row('add to a full queue', samples.add, 'cpu ms')
  smaller = samples
}
