import { expect, test, onTestFinished, vi } from 'vitest'
import { isUsedOutside } from '../../../aem/execution/gpus/gpu-monitor.ts'
import { withGpuVariables, GpuMonitor, type GpuTester } from '../../../aem/execution/gpus/index.ts'
import { readGpuSettings } from '../../../aem/service/gpus.ts'
import type { Gpus } from '../../../overlay/contract/index.ts'
import { GIB, gpu } from '../../support/gpus.ts'

const running = (name: string, pid = 1): object => ({ processes: [{ pid, name, usedBytes: GIB / 2 }] })

test.each([
  ['a desktop', { usedBytes: 1.5 * GIB, utilizationPercent: 20, ...running('/usr/bin/gnome-shell') }, 0, false],
  ['no readings', {}, 0, false],
  ['a compute process', running('python3'), 0, true],
  ['full memory', { usedBytes: 20 * GIB }, 0, true],
  ['a high utilization', { utilizationPercent: 90 }, 0, true],
  ['a unit within its share', { usedBytes: 8 * GIB, utilizationPercent: 100 }, 8 * GIB, false],
  ['far more memory in use than is allocated', { usedBytes: 20 * GIB }, 8 * GIB, true],
  ['a unit and a process that has ended', running('python3', 2 ** 30), 8 * GIB, false],
  ['a unit and an outside process', running('python3'), 8 * GIB, process.platform === 'linux'],
])('decides whether a GPU with %s is busy', (_what, load, allocatedBytes, isBusy) => {
  expect(isUsedOutside({ processes: [], ...load }, { memoryBytes: 24 * GIB, allocatedBytes })).toBe(isBusy)
})

test.each([
  [{}, { CUDA_VISIBLE_DEVICES: '7' }],
  [{ devices: [] }, { CUDA_VISIBLE_DEVICES: '7', ROCR_VISIBLE_DEVICES: '' }],
  [
    { gpus: { count: 0 }, devices: [] },
    { CUDA_VISIBLE_DEVICES: '', ROCR_VISIBLE_DEVICES: '', HIP_VISIBLE_DEVICES: '' },
  ],
  [{ gpus: { count: 1 } }, {}],
  [{ devices: [gpu(1), gpu(3)] }, { CUDA_VISIBLE_DEVICES: '1,3', CUDA_DEVICE_ORDER: 'PCI_BUS_ID', ROOST_GPUS: '2' }],
  [
    { devices: [{ ...gpu(1), vendor: 'amd' as const, sharedBytes: 9 }] },
    { ROCR_VISIBLE_DEVICES: '1', HIP_VISIBLE_DEVICES: '0', ROOST_GPUS: '1', ROOST_GPU_MEMORY: '9' },
  ],
])("a job's own choice of devices applies only if it requests none (%#)", (order, env) => {
  expect(withGpuVariables({ CUDA_VISIBLE_DEVICES: '7' }, order, undefined)).toEqual(env)
})

test.each([
  [{}, {}, ['0', '1']],
  [{}, { CUDA_VISIBLE_DEVICES: '1' }, ['1']],
  [{ gpus: [0] }, { CUDA_VISIBLE_DEVICES: '1' }, ['0']],
  [{ gpus: ['GPU-b'] }, {}, ['1']],
  [{ gpus: false }, {}, []],
])('the settings %j and environment %j offer the devices %j', (config, env, ids) => {
  const devices = [gpu(0), { ...gpu(1), uuid: 'GPU-b2' }]
  expect(devices.filter(readGpuSettings(config, env).isOffered).map(({ id }) => id)).toEqual(ids)
})

test('refuses a number of GPUs as the setting, which could also be an index', () => {
  expect(() => readGpuSettings({ gpus: 1 }, {})).toThrow('a list of devices')
})

function monitorOf(machine: Partial<Gpus>, tester?: GpuTester, config = {}): GpuMonitor {
  const monitor = new GpuMonitor({
    ...readGpuSettings(config, {}),
    tester,
    machine: { devices: [], problem: undefined, sample: async () => new Map(), advertise() {}, ...machine },
    attributes: () => ({ Gpus: 2, GpuModel: 'Jetson' }),
    allocated: () => [],
  })
  onTestFinished(() => monitor.stop())
  return monitor
}

test('labels declare the devices of a machine on which none is detected', () => {
  expect(monitorOf({}).list()).toMatchObject([{ id: '0', model: 'Jetson' }, { id: '1' }])
})

test('the utilization that a finished unit leaves behind does not delay the next one', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const devices = [gpu(0), gpu(1)]
  const loads = new Map(devices.map(({ id }) => [id, { utilizationPercent: 100, processes: [] }]))
  const monitor = monitorOf({ devices, sample: async () => loads })
  monitor.released([gpu(0)])
  await monitor.refresh()
  expect(monitor.list().map(({ isBusy }) => isBusy)).toEqual([false, true])
})

test('a limit keeps the first devices for the owner, whose load is measured on all of them', async () => {
  const loads = new Map(['0', '1'].map((id) => [id, { utilizationPercent: 30, processes: [] }]))
  const monitor = monitorOf({ devices: [gpu(0), gpu(1)], sample: async () => loads })
  const offeredWith = (count: number): string[] => {
    monitor.limit(count)
    return monitor.list().map(({ id }) => id)
  }
  expect([0, 3, 1].map(offeredWith)).toEqual([[], ['0', '1'], ['1']])
  expect(await monitor.outsideLoad()).toBe(0.6)
})

test('a GPU is tested after a unit fails on it, and withheld until it passes', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  let state: 'ok' | 'failed' = 'ok'
  const tester: GpuTester = {
    canTest: async () => true,
    test: () => new Promise((resolve) => setTimeout(resolve, 1_000, { name: 'GPU', state, detail: 'error 999' })),
  }
  const monitor = monitorOf({ devices: [gpu(0), gpu(1)] }, tester)
  const freeAfter = async (delayMs: number): Promise<string[]> => {
    await vi.advanceTimersByTimeAsync(delayMs)
    return monitor.list().flatMap(({ id, isBusy }) => (isBusy ? [] : id))
  }
  monitor.limit(1)
  await monitor.refresh()
  expect([await freeAfter(0), await freeAfter(1_000)]).toEqual([[], ['1']])
  state = 'failed'
  monitor.suspect([gpu(1)])
  await monitor.refresh()
  expect([await freeAfter(0), await freeAfter(1_000)]).toEqual([[], []])
  expect(monitor.checks()).toMatchObject([{ detail: 'GPU 1 not offered: error 999' }])
  state = 'ok'
  expect(await freeAfter(60_000)).toEqual(['1'])
})

test.each([
  [true, 0],
  [false, 1],
])('with testGpus: %s, a broken driver leaves %i GPUs, whatever the labels say', (testGpus, count) => {
  expect(monitorOf({ devices: [gpu(0)], faultOf: () => 'broken' }, undefined, { testGpus }).list()).toHaveLength(count)
})
