import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { findCgroups, treesOf } from '../../../../aem/execution/cgroup/find.ts'
import { cgroupsV2 } from '../host-capabilities.ts'

describe('locates the group of a process', () => {
  test('in the unified v2 tree', () => {
    const places = {
      mounts: '30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate',
      memberships: '0::/system.slice/roost.service',
    }
    expect(treesOf(places)).toEqual(new Map([['', '/sys/fs/cgroup/system.slice/roost.service']]))
  })

  test('in separate and shared v1 trees', () => {
    const places = {
      mounts: [
        '25 23 0:21 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct',
        '26 23 0:22 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory',
      ].join('\n'),
      memberships: '4:memory:/user\n3:cpu,cpuacct:/\n1:name=systemd:/init.scope',
    }
    const trees = treesOf(places)
    expect(trees.get('memory')).toBe('/sys/fs/cgroup/memory/user')
    expect(trees.get('cpu')).toBe('/sys/fs/cgroup/cpu,cpuacct')
    expect(trees.get('cpuacct')).toBe('/sys/fs/cgroup/cpu,cpuacct')
  })

  test('if only a subtree is mounted', () => {
    const mounts = '26 23 0:22 /docker/abc /sys/fs/cgroup ro - cgroup2 cgroup rw'
    expect(treesOf({ mounts, memberships: '0::/docker/abc/inner' }).get('')).toBe('/sys/fs/cgroup/inner')
    expect(treesOf({ mounts, memberships: '0::/docker/abcd' }).get('')).toBe('/sys/fs/cgroup')
  })

  test('except under mount points with escaped characters', () => {
    const mounts = '26 23 0:22 / /a\\040b rw - cgroup2 cgroup rw'
    expect(treesOf({ mounts, memberships: '0::/' }).size).toBe(0)
  })
})

test('returns no driver, and a reason, if groups cannot be created', async () => {
  const mounts = '26 23 0:22 / /proc/no-such-place rw - cgroup2 cgroup rw'
  const { driver, missing } = await findCgroups({ mounts, memberships: '0::/' })
  expect(driver).toBeUndefined()
  expect(missing).toEqual([expect.stringContaining('cannot create control groups')])
  expect((await findCgroups({ mounts: '', memberships: '' })).driver).toBeUndefined()
})

describe.each(
  cgroupsV2
    ? [
        { where: 'it', given: '' },
        { where: 'a leaf of it', given: 'roost-daemon' },
      ]
    : [],
)('a daemon with a delegated v2 group, started in $where', ({ given }) => {
  test('ends up in a leaf and creates unit groups next to it', async () => {
    const mount = /^(?:\S+ ){4}(\S+) .* - cgroup2 /m.exec(readFileSync('/proc/self/mountinfo', 'utf8'))![1]!
    const name = `roost-test-${process.pid}-${performance.now()}`
    const delegated = join(mount, name)
    mkdirSync(join(delegated, given), { recursive: true })
    onTestFinished(() => {
      for (const below of ['roost-daemon', 'roost-units', '']) rmdirSync(join(delegated, below))
    })
    const program = join(import.meta.dirname, 'find-daemon.ts')
    const command = `echo 0 >"${join(delegated, given)}/cgroup.procs" && exec "${process.execPath}" "${program}"`
    const stdout = JSON.parse(execFileSync('/bin/sh', ['-c', command], { encoding: 'utf8' })) as unknown
    expect(stdout).toEqual({ own: `/${name}/roost-daemon`, directory: join(delegated, 'roost-units/unit') })
  })
})
