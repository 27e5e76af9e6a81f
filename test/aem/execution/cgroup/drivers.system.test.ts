import { existsSync } from 'node:fs'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { reopen, type Cgroup, type CgroupDriver, CgroupPool } from '../../../../aem/execution/cgroup/index.ts'
import { membersOf, readGroupFile } from '../../../../aem/execution/cgroup/group-file.ts'
import { cgroupsV1, cgroupsV2 } from '../host-capabilities.ts'
import { stateOf, until } from '../processes.ts'
import { OPTIONAL } from '../../../support/optional.ts'

const drivers = [cgroupsV1, cgroupsV2].filter((driver) => driver !== undefined)
let groupsCount = 0

async function make(driver: CgroupDriver, limits = {}): Promise<Cgroup> {
  const group = await driver.make(`test-${process.pid}-${++groupsCount}`, { cores: 1, ...limits })
  onTestFinished(async () => {
    await group.kill()
    await group.remove()
  })
  return group
}

/** Starts a shell that joins the group and runs `command`, as the shim does. */
async function startIn(group: Cgroup, command: string): Promise<number> {
  const enter = group.shimLines.filter(([what]) => what === 'enter').map(([, file]) => `echo 0 >${file}`)
  const child = spawn('/bin/sh', ['-c', [...enter, command].join('\n')], { stdio: 'ignore' })
  await once(child, 'spawn')
  const [, members] = group.shimLines.find(([what]) => what === 'members')!
  await until(() => readGroupFile(members) !== '')
  return child.pid!
}

const directoriesOf = (group: Cgroup): readonly string[] => Object.values(group.record.directories)

describe.each(drivers.map((driver) => ({ version: driver.version, driver })))('cgroup v$version', ({ driver }) => {
  test('a group contains the processes that join it and their children', async () => {
    const group = await make(driver)
    const pid = await startIn(group, 'sleep 300 & wait')
    await until(() => membersOf(directoriesOf(group)[0]!).length === 2)
    for (const directory of directoriesOf(group)) expect(membersOf(directory)).toContain(pid)
  })

  test('a pool holds its groups below one parent, which has the limits', async () => {
    const name = `test-pool-${process.pid}`
    const pool = new CgroupPool(driver, name)
    onTestFinished(() => pool.close())
    await pool.limit({ cores: 1, memoryBytes: 2 ** 30 })
    await pool.limit({ cores: 1, memoryBytes: 2 ** 31 })
    const group = await make(pool)
    await startIn(group, 'exec sleep 300')
    for (const directory of directoriesOf(group)) expect(directory).toContain(`/${name}/`)
    const limits = ['cpu.cfs_quota_us', 'cpu.max', 'memory.limit_in_bytes', 'memory.max'].flatMap((file) =>
      [...new Set(directoriesOf(group))].flatMap((path) => readGroupFile(`${path}/../${file}`)?.split(' ')[0] ?? []),
    )
    const expected = [driver.features.has('cpu') && '100000', driver.features.has('memory') && String(2 ** 31)]
    expect(limits).toEqual(expected.filter(Boolean))
    await pool.limit({})
    expect(directoriesOf(await make(pool)).join()).not.toContain(name)
  })

  test('kills all members, even frozen ones', async () => {
    const group = await make(driver)
    const pid = await startIn(group, 'trap "" TERM; while :; do sleep 1; done')
    await group.freeze()
    await group.kill()
    await until(() => stateOf(pid) === undefined)
    await group.kill()
  })

  test('reliably freezes processes that are forking', async () => {
    const group = await make(driver)
    await startIn(group, 'while :; do /bin/true; done')
    for (let times = 0; times < 50; times++) {
      await group.freeze()
      await group.thaw()
    }
  })

  test('kills processes that fork continuously', async () => {
    const group = await make(driver)
    await startIn(group, 'for i in 1 2 3 4; do (while :; do sleep 0.01 & done) & done; sleep 300')
    await group.kill()
    expect(membersOf(directoriesOf(group)[0]!)).toEqual([])
  })

  test('reopens a group from its record', async () => {
    const group = await make(driver)
    const pid = await startIn(group, 'sleep 300')
    const again = reopen(JSON.parse(JSON.stringify(group.record)))
    await again.freeze()
    await again.thaw()
    await again.kill()
    await until(() => stateOf(pid) === undefined)
    await again.remove()
    for (const directory of directoriesOf(group)) expect(existsSync(directory)).toBe(false)
    await group.remove()
  })

  test('rejects a duplicate name and keeps the existing group', async () => {
    const group = await make(driver)
    const name = directoriesOf(group)[0]!.split('/').at(-1)!
    await expect(driver.make(name, { cores: 1 })).rejects.toMatchObject({ code: 'EEXIST' })
    expect(existsSync(directoriesOf(group)[0]!)).toBe(true)
  })
})

test.runIf(cgroupsV1)('writes v1 limits to the right files', OPTIONAL, async () => {
  const group = await make(cgroupsV1!, { cores: 4, memoryBytes: 64 * 1024 * 1024, processesCount: 7 })
  const { cpu, memory, pids } = group.record.directories
  if (cpu) expect(readGroupFile(`${cpu}/cpu.shares`)).toBe('4096')
  if (memory) expect(readGroupFile(`${memory}/memory.limit_in_bytes`)).toBe(String(64 * 1024 * 1024))
  if (pids) expect(readGroupFile(`${pids}/pids.max`)).toBe('7')
})
