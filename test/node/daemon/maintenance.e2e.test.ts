import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { NodeStateStore } from '../../../node/daemon/state-store.ts'
import { MaintenancePlan } from '../../../node/daemon/maintenance.ts'
import { openDataDirectory, type DataDirectory } from '../../../node/data/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { Machine, until } from '../../support/machine.ts'

describe('a maintenance plan', () => {
  const log: Log = { debug() {}, info() {}, warn() {}, error() {} }
  const clock = { wallMs: 0 }
  let path: string
  let data: DataDirectory
  beforeEach(async () => {
    clock.wallMs = 1_000
    path = mkdtempSync(join(tmpdir(), 'roost-maintenance-'))
    data = await openDataDirectory(path)
  })
  afterEach(async () => {
    await data.close()
    rmSync(path, { recursive: true, force: true })
  })

  async function loaded(): Promise<MaintenancePlan> {
    const plan = new MaintenancePlan(new NodeStateStore(data, log), clock)
    await plan.load()
    return plan
  }

  test('is active during its window and advertises the reason', async () => {
    const plan = await loaded()
    await plan.add({ atMs: 2_000, forMs: 500, reason: 'new disks' })
    expect([plan.isOn, plan.attributes()]).toEqual([false, {}])
    clock.wallMs = 2_000
    expect([plan.isOn, plan.attributes()]).toEqual([true, { Maintenance: 'new disks' }])
    clock.wallMs = 2_500
    expect([plan.isOn, plan.windows()]).toEqual([false, []])
  })

  test("keeps a plugin's drain apart from the owner's, who can end both", async () => {
    const reasons = async (): Promise<string[]> => (await loaded()).windows().map(({ reason }) => reason)
    const plan = await loaded()
    const { drains } = plan.forPlugins(() => {})
    await Promise.all([drains.set('a', 'rollout'), drains.set('b', 'repair'), plan.add({ reason: 'dust' })])
    await drains.set('b', undefined)
    expect(await reasons()).toEqual(['dust', 'rollout'])
    await plan.end()
    expect(await reasons()).toEqual(['rollout'])
    await plan.end()
    expect(await reasons()).toEqual([])
  })

  test('survives a restart', async () => {
    await (await loaded()).add({ reason: 'new disks' })
    expect((await loaded()).windows()).toEqual([{ fromMs: 1_000, reason: 'new disks' }])
  })

  test('a drain replaces the active window, ending it keeps the schedule, and ending again clears it', async () => {
    const plan = await loaded()
    const planned = { fromMs: 9_000, untilMs: 9_100, reason: 'power cut' }
    // Concurrent requests must all be applied.
    await Promise.all([plan.add({ reason: 'dust' }), plan.add({ atMs: 9_000, forMs: 100, reason: 'power cut' })])
    clock.wallMs = 1_500
    await plan.add({ forMs: 10, reason: 'new disks' })
    expect(plan.windows()).toEqual([planned, { fromMs: 1_500, untilMs: 1_510, reason: 'new disks' }])
    await plan.end()
    expect(plan.windows()).toEqual([planned])
    await plan.end()
    expect(plan.windows()).toEqual([])
  })

  test('rejects past times and too many windows without changing anything', async () => {
    const plan = await loaded()
    await expect(plan.add({ atMs: 999, reason: 'x' })).rejects.toMatchObject({ code: 'USAGE' })
    for (let count = 0; count < 100; count++) await plan.add({ atMs: 2_000 + count, reason: 'x' })
    await expect(plan.add({ reason: 'x' })).rejects.toMatchObject({ code: 'CONFLICT' })
    expect([plan.windows().length, plan.isOn]).toEqual([100, false])
  })
})

describe('a drained node', () => {
  const machines: Machine[] = []
  afterEach(async () => {
    await Promise.all(machines.splice(0).map((machine) => machine.end()))
  })

  test('gets no jobs, even after a restart, until it is undrained', async () => {
    const first = new Machine({ ROOST_NAME: 'first' })
    const second = new Machine({ ROOST_NAME: 'second' })
    machines.push(first, second)
    await first.up()
    const daemon = await second.up('--join', (await first.json('invite')).ticket)
    const seen = async (): Promise<any> => (await first.ask('/nodes')).nodes.find((node: any) => node.name === 'second')
    await until('they know each other', async () => (await seen())?.state === 'alive')

    expect(await first.run('node', 'drain', 'second')).toMatchObject({
      status: 4,
      stderr: expect.stringContaining('run the command on that machine'),
    })
    const drained = await second.run('node', 'drain', '--reason', 'new disks')
    expect(drained).toMatchObject({ status: 0, stdout: 'work     draining: new disks\n' })
    await until('others see it', async () => (await seen()).attributes.Maintenance === 'new disks')
    expect((await first.run('nodes')).stdout).toMatch(/^\S+ +second +alive .* new disks$/m)
    expect((await first.ask('/find', { where: 'Production' })).nodes).toMatchObject([{ name: 'first' }])

    expect(await second.run('run', '--', 'true')).toMatchObject({ status: 0 })
    expect((await second.json('show', '@last')).units).toMatchObject([{ node: (await first.ask('/status')).id }])
    const file = join(first.home, 'job.yaml')
    writeFileSync(file, 'run: exit 0\nnodes: 2\n')
    const { id } = await first.json('submit', file)
    expect((await first.run('why', id)).stdout).toContain('draining: new disks')

    await second.kill(daemon)
    await second.up()
    expect((await second.run('status')).stdout).toContain('work     draining: new disks\n')
    expect((await first.ask(`/aem/jobs/${id}`)).state).toBe('queued')
    expect(await second.run('node', 'undrain')).toMatchObject({ status: 0, stdout: 'work     accepting jobs\n' })
    expect(await first.run('wait', id)).toMatchObject({ status: 0 })
  })
})
