/**
 * `bench/growth.ts [SIZE...]` adds real daemons one by one, and reports at each size what a join cost all of them
 * together, upkeep included. The full grid must then answer a search and run an array. Run it with ROOST_BUILT=1.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { Machine } from '../test/support/machine.ts'
import { measureIdleCost, totalCpuSeconds, usePrivateLoopback } from './support/loopback.ts'
import { header, quick, row, timeMs } from './support/report.ts'

const given = process.argv.slice(2).flatMap((word) => (word === '--quick' ? [] : Number(word)))
const sizes = given.length > 0 ? given : quick ? [2] : [10, 30, 50]
assert(
  sizes.every((size, at) => Number.isInteger(size) && size > (sizes[at - 1] ?? 1)),
  'give increasing sizes above 1, such as 10 30 50',
)
const [settleMs, windowMs] = quick ? [0, 1_000] : [15_000, 20_000]

usePrivateLoopback()
header('How the cost of a join and of an idle daemon grows with the grid', { sizes: sizes.join() })
const machines: Machine[] = []
const pids: number[] = []
try {
  const first = await add()
  const { ticket } = await first.json('invite', '--uses', '1000', '--role', 'node')
  let baseline: number | undefined
  for (const size of sizes) {
    const [joinCount, cpuBefore] = [size - machines.length, totalCpuSeconds(pids)]
    while (machines.length < size) await add('--join', ticket)
    const perJoin = (totalCpuSeconds(pids) - cpuBefore) / joinCount
    baseline ??= perJoin
    row(`${size} nodes: CPU per join (target: ratio 1.5)`, [perJoin], 's', baseline)
    await reportIdle(`${size} nodes`)
  }
  await first.untilAlive(machines.length)
  const { nodes, unanswered, explanation } = await first.json('find')
  assert.equal(nodes.length, machines.length, `no answer from ${JSON.stringify(unanswered)}`)
  row(`a search that finds all ${nodes.length}`, [explanation.elapsedMs], 'ms')
  const arrayMs = await timeMs(async () => {
    const { status, stderr } = await first.run('run', '--array', `1-${machines.length}`, '--', 'true')
    assert.equal(status, 0, stderr)
  })
  row(`an array of ${machines.length} elements`, [arrayMs], 'ms')
  await reportIdle('afterwards')
  assert.deepEqual(
    machines.flatMap(({ uncaught }) => uncaught),
    [],
  )
} finally {
  await Promise.all(machines.map((machine) => machine.end()))
}

async function add(...flags: string[]): Promise<Machine> {
  const machine = new Machine({ ROOST_NAME: `m${machines.length + 1}` })
  machines.push(machine)
  machine.configure('software: []')
  pids.push((await machine.up(...flags)).pid!)
  return machine
}

async function reportIdle(label: string): Promise<void> {
  await sleep(settleMs)
  const { cpuPercent, bytesPerSecond } = await measureIdleCost(pids, windowMs)
  row(`${label}: idle CPU`, [cpuPercent], '%')
  row(`${label}: idle traffic`, [bytesPerSecond], 'B/s')
  const sockets = execFileSync('ss', ['-Htnp', 'state', 'established'], { encoding: 'utf8', maxBuffer: Infinity })
  const counts = pids.map((pid) => sockets.split(`pid=${pid},`).length - 1)
  row(`${label}: connections`, counts, '')
  row(`${label}: most connections`, [Math.max(...counts)], '')
}
