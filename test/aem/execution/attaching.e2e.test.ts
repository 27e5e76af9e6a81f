import { spawn } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import type { BackEnd } from '../../../aem/execution/index.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { NODE, orderFor, startLauncher } from './fixture.ts'
import { stateOf, until } from './processes.ts'

/** Starts a long-running process with a child, in the test's own process group. */
async function program(): Promise<{ readonly pid: number; readonly childPid: number }> {
  const child = spawn('sh', ['-c', 'sleep 600 & echo $!; wait'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const pids = [child.pid!]
  onTestFinished(() => pids.filter(stateOf).forEach((pid) => process.kill(pid, 'SIGKILL')))
  child.stdout.once('data', (text: Buffer) => pids.push(Number(text)))
  await until(() => pids.length === 2 && pids.every((pid) => stateOf(pid) === 'S'))
  return { pid: pids[0]!, childPid: pids[1]! }
}

function orderAt(launcher: BackEnd, pid: number, changes: Partial<UnitOrder> = {}): UnitOrder {
  const { name, ...attached } = launcher.attachable(pid)
  return orderFor('', { name, attached, ...changes })
}

test('an attached process is metered, suspended and signalled with its children, and its exit is reported', async () => {
  const started = startLauncher({ isOwner: (member) => member === NODE })
  const { launcher } = started
  const { pid, childPid } = await program()
  const order = orderAt(launcher, pid)
  expect(order.name).toBe('sh')
  await launcher.start(order)
  await until(() => launcher.readings().get(order.unitId)?.processesCount === 2)
  await launcher.suspend(order.unitId)
  expect([stateOf(pid), stateOf(childPid)]).toEqual(['T', 'T'])
  expect(launcher.isSuspended(order.unitId)).toBe(true)
  await launcher.resume(order.unitId)
  await until(() => stateOf(pid) === 'S')
  expect(() => launcher.attachable(childPid)).toThrow(`already part of unit ${order.unitId}`)
  await launcher.signal(order.unitId, 'TERM')
  expect(await started.exitOf(order.unitId)).toEqual({ kind: 'vanished', reason: `process ${pid} has ended` })
  await until(() => stateOf(childPid) === undefined)
  expect(launcher.usageOf(order.unitId)?.processesCount).toBe(2)
})

test('an attached process is recovered after a restart, and its children may outlive it', async () => {
  const first = startLauncher({ isOwner: (member) => member === NODE })
  const { pid, childPid } = await program()
  const order = orderAt(first.launcher, pid)
  await first.launcher.start(order)
  first.launcher.close()
  const second = startLauncher({ isOwner: (member) => member === NODE, root: first.root })
  expect(await second.launcher.recover()).toMatchObject([{ order: { unitId: order.unitId }, state: 'running' }])
  process.kill(pid, 'SIGKILL')
  expect(await second.exitOf(order.unitId)).toMatchObject({ kind: 'vanished' })
  expect(stateOf(childPid)).toBe('S')
})

test('refuses to attach for another user or node, or to a reused id or an ancestor of the daemon', async () => {
  const { launcher } = startLauncher({ isOwner: (member) => member === NODE })
  const { pid } = await program()
  const fault = { code: 'UNIT_FAILED' }
  await expect(launcher.start(orderAt(launcher, pid, { owner: 'somebody' }))).rejects.toMatchObject(fault)
  await expect(launcher.start(orderAt(launcher, pid, { controller: 'elsewhere' }))).rejects.toMatchObject(fault)
  await expect(launcher.start(orderAt(launcher, pid, { attached: { pid, begun: '1' } }))).rejects.toMatchObject(fault)
  expect(stateOf(pid)).toBe('S')
  expect(() => launcher.attachable(process.ppid)).toThrow('would stop the daemon')
  expect(() => launcher.attachable(2 ** 30)).toThrow('is not running')
  await expect(startLauncher().launcher.start(orderAt(launcher, pid))).rejects.toMatchObject(fault)
})
