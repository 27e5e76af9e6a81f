import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'
import { UnitDirectory } from '../../../aem/execution/index.ts'
import { isRunning, markOf, signalGroup } from '../../../aem/execution/system/process.ts'
import { shimArguments } from '../../../aem/execution/shim/shim.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory, text } from './fixture.ts'

interface Daemon {
  next(): Promise<unknown>
  kill(): Promise<void>
}

function startDaemon(root: string, order?: UnitOrder): Daemon {
  const child: ChildProcess = spawn(
    process.execPath,
    [join(import.meta.dirname, 'launcher-daemon.ts'), root, ...(order ? [JSON.stringify(order)] : [])],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  )
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]()
  const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()))
  const kill = (): Promise<void> => {
    child.kill('SIGKILL')
    return gone
  }
  onTestFinished(kill)
  return { next: async () => JSON.parse((await lines.next()).value!) as unknown, kill }
}

/** Returns the only unit directory in `root`. */
const onlyDirectory = (root: string): UnitDirectory => new UnitDirectory(join(root, readdirSync(root)[0]!))

async function until(condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + 20_000
  while (!condition()) {
    if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${condition}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}

/** Returns a unit that waits for `release` and then exits with 9. */
function gatedUnit(): { order: UnitOrder; release(): void } {
  const gate = join(temporaryDirectory(), 'gate')
  const order = orderFor(`while [ ! -e '${gate}' ]; do sleep 0.02; done; echo late; exit 9`)
  return { order, release: () => closeSync(openSync(gate, 'w')) }
}

test('a unit survives kill -9 of its daemon, and the next daemon gets its exit code', async () => {
  const root = join(temporaryDirectory(), 'units')
  const { order, release } = gatedUnit()
  const first = startDaemon(root, order)
  expect(await first.next()).toEqual({ started: true })
  await first.kill()
  const second = startDaemon(root)
  expect(await second.next()).toMatchObject({ recovered: [{ order: { unitId: order.unitId }, state: 'running' }] })
  release()
  expect(await second.next()).toEqual({ unitId: order.unitId, exit: { kind: 'exited', code: 9 } })
  expect(readFileSync(onlyDirectory(root).stream('stdout'), 'utf8')).toBe('late\n')
})

test('a unit that ends while no daemon runs keeps its exit code for the next one', async () => {
  const root = join(temporaryDirectory(), 'units')
  const { order, release } = gatedUnit()
  const first = startDaemon(root, order)
  await first.next()
  await first.kill()
  release()
  await until(() => onlyDirectory(root).readExit() !== undefined)
  const started = startLauncher({ root })
  const exit = { kind: 'exited', code: 9 }
  expect(await started.launcher.recover()).toMatchObject([{ state: 'exited', exit }])
})

test('the time limit is enforced while no daemon runs', async () => {
  const root = join(temporaryDirectory(), 'units')
  const first = startDaemon(root, orderFor('sleep 60', { limits: { timeMs: 1_000 } }))
  await first.next()
  await first.kill()
  await until(() => onlyDirectory(root).readExit() !== undefined)
  expect(onlyDirectory(root).readExit()).toEqual({ kind: 'timeout' })
})

test('a recovered unit can still be signalled', async () => {
  const root = join(temporaryDirectory(), 'units')
  const order = orderFor('sleep 60')
  const first = startDaemon(root, order)
  await first.next()
  await until(() => onlyDirectory(root).group !== undefined)
  await first.kill()
  const started = startLauncher({ root })
  await started.launcher.recover()
  await started.launcher.signal(order.unitId, 'TERM')
  expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'TERM' })
})

/**
 * Creates a unit as written by older shims, which did not distinguish exits from signals. It writes `record` when its
 * stdin closes.
 */
function begunByEarlierVersion(root: string, record: string): { unitId: string; end(): Promise<unknown> } {
  const order = orderFor('./solve')
  const path = join(root, `${order.unitId}.0123abcd`)
  for (const name of ['work', 'tmp']) mkdirSync(join(path, name), { recursive: true })
  const shim = spawn('/bin/sh', ['-c', 'read -r _; echo "$0" 1<>exit', record], { cwd: path, detached: true })
  onTestFinished(() => void shim.stdin.end())
  const { pid, begun } = markOf(shim.pid!)!
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  const files = {
    order: JSON.stringify({ bootId, order }),
    shim: `${pid} ${begun}\n`,
    group: `${pid} ${begun}\n`,
    claim: '',
    exit: `${' '.repeat(63)}\n`,
    usage: '0m0.00s 0m0.00s\n0m1.50s 0m0.25s\nuptime 10.00 12.00\n'.padEnd(1_024),
    stdout: 'so far\n',
    stderr: '',
  }
  for (const [name, content] of Object.entries(files)) writeFileSync(join(path, name), content)
  return { unitId: order.unitId, end: () => (shim.stdin.end(), once(shim, 'exit')) }
}

test.each([
  ['exited 3 .', { kind: 'exited', code: 3 }],
  ['exited 137 .', { kind: 'signalled', signal: 'KILL' }],
  ['timeout 143 .', { kind: 'timeout' }],
])('units of an earlier shim survive an upgrade, ended or running: %s', async (record, exit) => {
  const root = temporaryDirectory()
  const [ended, running] = [begunByEarlierVersion(root, record), begunByEarlierVersion(root, record)]
  await ended.end()
  const started = startLauncher({ root })
  const found = new Map((await started.launcher.recover()).map((unit) => [unit.order.unitId, unit]))
  expect(found.get(ended.unitId)).toMatchObject({ state: 'exited', exit })
  expect(found.get(running.unitId)).toMatchObject({ state: 'running' })
  await running.end()
  expect(await started.exitOf(running.unitId)).toEqual(exit)
  expect(started.launcher.usageOf(ended.unitId)).toMatchObject({ userMs: 1_500, systemMs: 250, wallMs: 2_000 })
  for (const { unitId } of [ended, running]) expect(text(started, unitId)).toBe('so far\n')
})

test('a unit whose shim was killed is reported as vanished and is killed', async () => {
  const started = startLauncher()
  const order = orderFor('sleep 60')
  await started.launcher.start(order)
  const directory = started.launcher.directoryOf(order.unitId)
  await until(() => directory.group !== undefined)
  const group = directory.group!
  process.kill(directory.shim!.pid, 'SIGKILL')
  expect(await started.exitOf(order.unitId)).toMatchObject({ kind: 'vanished' })
  await until(() => !isRunning(group))
  const again = startLauncher({ root: started.root })
  expect(await again.launcher.recover()).toMatchObject([{ state: 'exited', exit: { kind: 'vanished' } }])
})

test('a process with a reused id is not mistaken for the unit or signalled', async () => {
  const unrelated = spawn('sleep', ['60'], { detached: true, stdio: 'ignore' })
  onTestFinished(() => void unrelated.kill('SIGKILL'))
  const mark = markOf(unrelated.pid!)!
  expect(isRunning(mark)).toBe(true)
  const reused = { pid: mark.pid, begun: String(Number(mark.begun) - 1) }
  expect(isRunning(reused)).toBe(false)
  expect(signalGroup(reused, 'SIGKILL')).toBe(false)
  expect(isRunning(mark)).toBe(true)

  const root = join(temporaryDirectory(), 'units')
  mkdirSync(root)
  const directory = UnitDirectory.create(root, orderFor('true'))
  for (const file of ['shim', 'group']) writeFileSync(join(directory.path, file), `${reused.pid} ${reused.begun}\n`)
  directory.claim()
  expect(await startLauncher({ root }).launcher.recover()).toMatchObject([
    { state: 'exited', exit: { kind: 'vanished' } },
  ])
  expect(isRunning(mark)).toBe(true)
})

test('a unit whose shim never ran can be started after recovery', async () => {
  const root = join(temporaryDirectory(), 'units')
  mkdirSync(root)
  const order = orderFor('echo now')
  UnitDirectory.create(root, order)
  const started = startLauncher({ root })
  expect(await started.launcher.recover()).toMatchObject([{ state: 'never-started', order: { unitId: order.unitId } }])
  await started.launcher.start(order)
  expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
})

test('a late shim does not start a cancelled unit', async () => {
  const root = join(temporaryDirectory(), 'units')
  mkdirSync(root)
  const directory = UnitDirectory.create(root, orderFor('true'))
  expect(directory.claim()).toBe(true)
  const shim = spawn(
    '/bin/sh',
    shimArguments({
      dir: directory.path,
      path: '/bin',
      timeMs: undefined,
      graceMs: 100,
      run: 'touch ran',
    }),
    { cwd: directory.work, stdio: 'ignore' },
  )
  await new Promise((resolve) => shim.once('exit', resolve))
  expect(readdirSync(directory.work)).toEqual([])
  expect(directory.readExit()).toBeUndefined()
})

test('a directory with a truncated order is removed', async () => {
  const root = join(temporaryDirectory(), 'units')
  mkdirSync(root)
  const directory = UnitDirectory.create(root, orderFor('true'))
  writeFileSync(join(directory.path, 'order'), '{"order":')
  expect(await startLauncher({ root }).launcher.recover()).toEqual([])
  expect(readdirSync(root)).toEqual([])
})

test('units from before a reboot are reported as vanished', async () => {
  const root = join(temporaryDirectory(), 'units')
  mkdirSync(root)
  const order = orderFor('true')
  const directory = UnitDirectory.create(root, order)
  directory.claim()
  writeFileSync(join(directory.path, 'order'), JSON.stringify({ bootId: 'another', order }))
  const mark = markOf(process.pid)!
  writeFileSync(join(directory.path, 'shim'), `${mark.pid} ${mark.begun}\n`)
  expect(await startLauncher({ root }).launcher.recover()).toMatchObject([
    { state: 'exited', exit: { kind: 'vanished', reason: expect.stringContaining('restarted') } },
  ])
})

test.each([false, true])('an unloaded unit is read from disk (restart: %s)', async (isRestarted) => {
  const first = startLauncher()
  const order = orderFor('echo once', { outputs: ['*.txt'] })
  const { unitId, owner, outputs } = order
  await run(first, order)
  const started = isRestarted ? startLauncher({ root: first.root }) : first
  const { launcher } = started
  if (isRestarted) expect(await launcher.recover(() => true)).toEqual([])
  else launcher.unload(unitId)
  expect(launcher.usageOf(unitId)).toBeUndefined()
  await launcher.start(order)
  expect(readdirSync(first.root)).toHaveLength(1)
  expect(text(started, unitId)).toBe('once\n')
  expect(launcher.orderOf(unitId)).toMatchObject({ owner, outputs })
  writeFileSync(join(launcher.directoryOf(unitId).path, 'order'), '')
  expect(() => launcher.orderOf(unitId)).toThrow('has no files on this node')
  await launcher.forget(unitId)
  expect(readdirSync(first.root)).toEqual([])
  expect(() => launcher.directoryOf(unitId)).toThrow('has no files on this node')
})
