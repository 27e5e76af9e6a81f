// Measures the time from starting a unit to observing its exit, through the launcher and the shim.
//
// Baseline: fork and exec of `true` with node:child_process, from spawn to the exit event. Both are measured
// sequentially and concurrently. Use `--quick` for a short run.

import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { probeHost, LocalLauncher } from '../aem/execution/index.ts'
import { orderOf } from './support/order.ts'
import { header, quick, row, summary } from './support/report.ts'

const AT_ONCE_COUNTS = [1, 8]
const unitsCount = quick ? 24 : 400

header('Time from starting a `true` unit to its exit, compared with fork and exec', {
  units: unitsCount,
  atOnce: AT_ONCE_COUNTS.join(','),
})

const root = mkdtempSync(join(tmpdir(), 'roost-bench-'))
const ended = new Map<string, () => void>()
const log = { debug() {}, info() {}, warn() {}, error() {} }
// Units are detached, so they do not keep the event loop alive.
const alive = setInterval(() => {}, 60_000)
const launcher = new LocalLauncher({
  self: 'bench',
  root,
  log,
  capabilities: await probeHost({ root, images: join(root, 'images'), offeredImages: undefined }, log),
  fetchInput: () => Promise.reject(new Error('this benchmark has no input files')),
  onExit: (unitId) => ended.get(unitId)?.(),
})

let attempt = 0
async function throughLauncher(): Promise<void> {
  const order = orderOf(++attempt, ['true'])
  const end = new Promise<void>((resolve) => ended.set(order.unitId, resolve))
  await launcher.start(order)
  await end
  await launcher.forget(order.unitId)
}

function bare(): Promise<void> {
  return new Promise((resolve, reject) => {
    spawn('true', { stdio: 'ignore' })
      .once('exit', () => resolve())
      .once('error', reject)
  })
}

try {
  for (const atOnce of AT_ONCE_COUNTS) {
    await timesOf(bare, { count: 8, atOnce })
    await timesOf(throughLauncher, { count: 8, atOnce })
    const baseline = await timesOf(bare, { count: unitsCount, atOnce })
    const units = await timesOf(throughLauncher, { count: unitsCount, atOnce })
    row(`fork and exec, ${atOnce} at once`, baseline, 'ms')
    row(`unit, ${atOnce} at once`, units, 'ms', summary(baseline).median)
  }
} finally {
  clearInterval(alive)
  launcher.close()
  rmSync(root, { recursive: true, force: true })
}

/** Runs `once` `count` times with concurrency `atOnce`, and returns each duration in milliseconds. */
async function timesOf(
  once: () => Promise<void>,
  { count, atOnce }: { readonly count: number; readonly atOnce: number },
): Promise<number[]> {
  const timesMs: number[] = []
  let left = count
  const worker = async (): Promise<void> => {
    while (left-- > 0) {
      const startMs = performance.now()
      await once()
      timesMs.push(performance.now() - startMs)
    }
  }
  await Promise.all(Array.from({ length: atOnce }, worker))
  return timesMs
}
