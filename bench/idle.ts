/**
 * `bench/idle.ts [COUNT]` compares idle daemons with as many Serf agents, and then freezes one of each. Serf only keeps a
 * member list, so it is a floor. Needs Debian's `serf`, except with --quick. Run it with ROOST_BUILT=1.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FindReply } from '../node/api/index.ts'
import { until } from '../test/support/machine.ts'
import { withGrid } from './support/grid.ts'
import { measureIdleCost, usePrivateLoopback, type IdleCost } from './support/loopback.ts'
import { header, quick, row, timeMs } from './support/report.ts'

const count = Number(process.argv.slice(2).find((word) => word !== '--quick') ?? (quick ? 2 : 12))
assert(Number.isInteger(count) && count > 1, 'give a number of nodes above 1')
const [settleMs, windowMs] = quick ? [0, 1_000] : [45_000, 60_000]

usePrivateLoopback()
header('The cost of an idle daemon, compared with a Serf agent', { count, settleMs, windowMs })
const serf = quick ? undefined : await measureSerf()
await withGrid(count, async ({ daemons, fetchOf }) => {
  const pids = daemons.map(({ process: { pid } }) => pid)
  await reportIdle('roost (target: ratio 2)', pids, serf)
  const fetch = fetchOf(daemons[0]!)
  const search = async (): Promise<void> => {
    const body = JSON.stringify({ where: 'true', count })
    const response = await fetch('/find', { method: 'POST', headers: { 'content-type': 'application/json' }, body })
    const { explanation, unanswered = [] } = (await response.json()) as FindReply
    row(`roost: search, silent: ${unanswered.map(({ name }) => name).join() || 'none'}`, [explanation.elapsedMs], 'ms')
  }
  await search()
  const detectionMs = await timeFrozen(pids.at(-1)!, async () => {
    await search()
    await until('the frozen daemon is dead', async () => {
      const { nodes } = (await (await fetch('/status')).json()) as { nodes: { alive: number; suspect: number } }
      return nodes.alive + nodes.suspect < count
    })
  })
  row('roost: detection', [detectionMs], 'ms', serf?.detectionMs)
})

async function measureSerf(): Promise<IdleCost & { readonly detectionMs: number }> {
  const run = (command: string): string => execFileSync('serf', [command], { encoding: 'utf8' }).trim()
  const key = run('keygen')
  const agents: ChildProcess[] = []
  try {
    for (let index = 0; index < count; index++) {
      const addresses = [`-bind=127.0.0.1:${17_000 + index}`, `-rpc-addr=127.0.0.1:${7_373 + index}`]
      const join = index === 0 ? [] : ['-retry-join=127.0.0.1:17000', '-retry-interval=1s']
      agents.push(
        spawn('serf', ['agent', `-node=n${index}`, `-encrypt=${key}`, ...addresses, ...join], { stdio: 'ignore' }),
      )
    }
    const pids = agents.map(({ pid }) => pid!)
    const cost = await reportIdle('Serf', pids)
    const detectionMs = await timeFrozen(pids.at(-1)!, () =>
      until('the frozen agent has failed', () => run('members').includes('failed')),
    )
    row('Serf: detection', [detectionMs], 'ms')
    return { ...cost, detectionMs }
  } finally {
    for (const agent of agents) agent.kill('SIGKILL')
  }
}

async function reportIdle(name: string, pids: readonly number[], baseline?: IdleCost): Promise<IdleCost> {
  await sleep(settleMs)
  const cost = await measureIdleCost(pids, windowMs)
  row(`${name}: CPU`, [cost.cpuPercent], '%', baseline?.cpuPercent)
  row(`${name}: traffic`, [cost.bytesPerSecond], 'B/s', baseline?.bytesPerSecond)
  return cost
}

/** Times an action during which a process is stopped. */
function timeFrozen(pid: number, action: () => Promise<void>): Promise<number> {
  process.kill(pid, 'SIGSTOP')
  return timeMs(action).finally(() => process.kill(pid, 'SIGCONT'))
}
