// Measures the start-up overhead of isolation and containers. Units run sequentially.
//
// Baselines: a plain unit and, if runc is installed, `runc run` with the same root file system. Use `--quick` for a
// short run.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { probeHost, LocalLauncher } from '../aem/execution/index.ts'
import { findProgram } from '../aem/execution/system/programs.ts'
import type { UnitOrder } from '../aem/protocol/index.ts'
import { NodeIsolation } from '../aem/service/isolation/index.ts'
import { makeMinimalRoot } from '../test/aem/execution/minimal-root.ts'
import { orderOf } from './support/order.ts'
import { header, quick, row, summary } from './support/report.ts'

const runsCount = quick ? 5 : 100
const SENT_MIB = quick ? 8 : 512
const SENDS_COUNT = 5
const COMMAND = ['/bin/sh', '-c', ':']
header('Start-up overhead of isolation and containers', { runs: runsCount })

const place = mkdtempSync(join(tmpdir(), 'roost-bench-'))
const images = join(place, 'offered')
makeMinimalRoot(join(images, 'little'))
const log = { debug() {}, info() {}, warn() {}, error() {} }
const root = join(place, 'units')
const host = { self: 'bench', dataDir: place, config: {}, log, trust: { user: orderOf(0, COMMAND).owner } }
const isolation = await NodeIsolation.open(host)
const capabilities = isolation.applyTo(
  await probeHost({ root, images: join(place, 'images'), offeredImages: images }, log),
)
const ended = new Map<string, () => void>()
const launcher = new LocalLauncher({
  self: 'bench',
  root,
  capabilities,
  log,
  fetchInput: () => Promise.reject(new Error('this benchmark has no input files')),
  onExit: (unitId) => ended.get(unitId)?.(),
})

let attempt = 0
async function unit(changes: Partial<UnitOrder>): Promise<void> {
  const order = orderOf(++attempt, COMMAND, changes)
  const { promise, resolve } = Promise.withResolvers<void>()
  ended.set(order.unitId, resolve)
  await launcher.start(order)
  await promise
  await launcher.forget(order.unitId)
}

async function timesOf(run: () => Promise<void>, count = runsCount): Promise<number[]> {
  await run()
  const times: number[] = []
  while (times.length < count) {
    const beganMs = performance.now()
    await run()
    times.push(performance.now() - beganMs)
  }
  return times
}

/** Prepares an OCI bundle for the same root file system and returns a function that runs it with runc. */
function prepareRunc(runc: string): () => Promise<void> {
  const bundle = join(place, 'bundle')
  mkdirSync(bundle)
  execFileSync(runc, ['spec', '--bundle', bundle])
  const file = join(bundle, 'config.json')
  const config = JSON.parse(readFileSync(file, 'utf8'))
  config.root = { path: join(images, 'little'), readonly: true }
  Object.assign(config.process, { args: COMMAND, terminal: false })
  writeFileSync(file, JSON.stringify(config))
  return async () => {
    const words = ['--root', join(place, 'runc'), 'run', '--bundle', bundle, `roost-bench-${++attempt}`]
    const [status] = (await once(spawn(runc, words, { stdio: 'ignore' }), 'exit')) as [number]
    if (status !== 0) throw new Error(`runc exited with status ${status}`)
  }
}

/** Measures another member's unit, and its relay's throughput to a server on a shared loopback port. */
async function measureOtherMember(plainMs: number): Promise<void> {
  row("another member's unit", await timesOf(() => unit({ owner: 'other' })), 'ms', plainMs)
  await using server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await isolation.change({ type: 'port', port, isShared: true })
  const run = ['bash', '-c', `dd if=/dev/zero bs=1M count=${SENT_MIB} >/dev/tcp/127.0.0.1/${port}`]
  const direct = await timesOf(() => unit({ run }), SENDS_COUNT)
  row(`send ${SENT_MIB} MiB`, direct, 'ms')
  row(
    'the same through the relay',
    await timesOf(() => unit({ run, owner: 'other' }), SENDS_COUNT),
    'ms',
    summary(direct).median,
  )
}

// Units are detached, so they do not keep the event loop alive.
const alive = setInterval(() => {}, 60_000)
try {
  const baseline = await timesOf(() => unit({}))
  const { median } = summary(baseline)
  row('unit', baseline, 'ms')
  if (capabilities.isolator) row('isolated', await timesOf(() => unit({ isolate: { network: false } })), 'ms', median)
  if (capabilities.images) row('in a container', await timesOf(() => unit({ container: 'little' })), 'ms', median)
  if (isolation.report().state === 'on') await measureOtherMember(median)
  const runc = findProgram('runc')
  if (runc) row('runc run, without a unit', await timesOf(prepareRunc(runc)), 'ms', median)
} finally {
  clearInterval(alive)
  launcher.close()
  rmSync(place, { recursive: true, force: true })
}
