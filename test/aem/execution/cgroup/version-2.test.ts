import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { CgroupV2, CgroupV2Driver } from '../../../../aem/execution/cgroup/version-2.ts'
import { temporaryDirectory } from '../fixture.ts'

/** Plain files replace the kernel's, because the test machine may have its controllers in v1. */
const MADE_BY_KERNEL = ['cpu.weight', 'pids.max', 'memory.max', 'memory.swap.max', 'memory.oom.group']

vi.mock('../../../../aem/execution/cgroup/group-file.ts', async (original) => ({
  ...(await original<object>()),
  makeGroup: async (directory: string) => {
    mkdirSync(directory)
    for (const file of MADE_BY_KERNEL) writeFileSync(join(directory, file), '')
  },
}))

test('writes v2 limits to the right files, and kills the whole unit on OOM', async () => {
  const base = temporaryDirectory()
  writeFileSync(join(base, 'cgroup.subtree_control'), 'cpu memory pids')
  const driver = new CgroupV2Driver(base)
  const group = await driver.make('unit', { cores: 300, memoryBytes: 1_000_000, processesCount: 7 })
  const directory = group.record.directories['unified']!
  const values = MADE_BY_KERNEL.map((file) => readFileSync(join(directory, file), 'utf8'))
  expect(values).toEqual(['10000', '7', '1000000', '0', '1'])
})

test("reads usage from the kernel's files", () => {
  const directory = temporaryDirectory()
  writeFileSync(join(directory, 'memory.peak'), '4096\n')
  writeFileSync(join(directory, 'cpu.stat'), 'usage_usec 2500\nuser_usec 1500\n')
  const group = new CgroupV2({ version: 2, directories: { unified: directory } })
  expect(group.usage()).toEqual({ memoryPeakBytes: 4_096, cpuMs: 2.5 })
})

test('derives its features from the enabled controllers', () => {
  const base = temporaryDirectory()
  writeFileSync(join(base, 'cgroup.subtree_control'), 'memory pids\n')
  expect([...new CgroupV2Driver(base).features].sort()).toEqual(['freeze', 'memory', 'processes'])
})

test('sets and lifts the limits of a parent group', async () => {
  const base = temporaryDirectory()
  writeFileSync(join(base, 'cgroup.subtree_control'), 'cpu memory')
  mkdirSync(join(base, 'lent'))
  const files = ['cpu.max', 'memory.max', 'memory.swap.max'].map((name) => join(base, 'lent', name))
  const written = async (limits: object): Promise<string[]> => {
    for (const file of files) writeFileSync(file, '')
    await new CgroupV2Driver(base).parent('lent').limit(limits)
    return files.map((file) => readFileSync(file, 'utf8'))
  }
  expect(await written({ cores: 2, memoryBytes: 4_096 })).toEqual(['200000 100000', '4096', '0'])
  expect(await written({})).toEqual(['max 100000', 'max', 'max'])
})
