import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { measureDynamic, measureStatic, SoftwareVersions, withLabels } from '../../../node/measure/index.ts'
import { checkAttributes } from '../../../overlay/index.ts'

const dataDir = tmpdir()
const hasProc = existsSync('/proc/meminfo')

/** Returns a /proc/meminfo value in bytes. */
function meminfo(name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(readFileSync('/proc/meminfo', 'utf8'))![1]) * 1024
}

/** Counts the CPUs in a list such as `0-3,8`. */
function cpusIn(list: string): number {
  return list
    .trim()
    .split(',')
    .map((range) => range.split('-').map(Number))
    .reduce((count, [first, last]) => count + (last ?? first!) - first! + 1, 0)
}

describe('static attributes', () => {
  test('are valid in a descriptor', async () => {
    const measured = await measureStatic({ dataDir, software: ['sh'], labels: { Site: 'lyon' } })
    expect(checkAttributes(measured)).toEqual(measured)
    expect(measured).toMatchObject({ Site: 'lyon', Software: expect.arrayContaining(['sh']) })
  })

  test.runIf(hasProc)('agree with /proc', async () => {
    const measured = await measureStatic({ dataDir, software: [], labels: {} })
    const affinity = /^Cpus_allowed_list:\s*(.+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!
    expect(measured['Cores']).toBeGreaterThanOrEqual(1)
    expect(measured['Cores']).toBeLessThanOrEqual(cpusIn(affinity))
    expect(measured['Memory']).toBeLessThanOrEqual(meminfo('MemTotal'))
    expect(measured['Memory']).toBeGreaterThan(0)
    expect(measured['VirtualMemory']).toBeGreaterThanOrEqual(measured['Memory'] as number)
    expect(measured['VirtualMemory']).toBeLessThanOrEqual(meminfo('MemTotal') + meminfo('SwapTotal'))
    expect(measured['Kernel']).toBe(readFileSync('/proc/sys/kernel/osrelease', 'utf8').trim())
    expect(measured['Os']).toBe('LINUX')
  })

  test('report the disk that holds the data directory', async () => {
    const { blocks, bsize } = statfsSync(dataDir)
    expect((await measureStatic({ dataDir, software: [], labels: {} }))['Disk']).toBe(blocks * bsize)
  })
})

describe('software', () => {
  async function softwareOf(script: string, name = 'tool'): Promise<unknown> {
    const dir = mkdtempSync(join(tmpdir(), 'roost-software-'))
    const file = join(dir, name)
    writeFileSync(file, `#!/bin/sh\n${script}\n`)
    chmodSync(file, 0o755)
    try {
      return (await measureStatic({ dataDir, software: [file], labels: {} }))['Software']
    } finally {
      rmSync(dir, { recursive: true })
    }
  }

  test('is listed by name and by version', async () => {
    expect(await softwareOf('echo tool version 2.13.1 of 2026-01-02')).toEqual(['tool', 'tool/2.13.1'])
  })

  test('is also listed under its common alias', async () => {
    expect(await softwareOf('echo Python 3.13.1', 'python3')).toEqual([
      'python',
      'python/3.13.1',
      'python3',
      'python3/3.13.1',
    ])
  })

  test('is listed if it prints its version on stderr, fails or prints nothing', async () => {
    expect(await softwareOf('echo v7.1 >&2')).toEqual(['tool', 'tool/7.1'])
    expect(await softwareOf('exit 3')).toEqual(['tool'])
    expect(await softwareOf('true')).toEqual(['tool'])
  })

  test('that hangs times out and is listed by name', async () => {
    expect(await softwareOf('exec sleep 600')).toEqual(['tool'])
  })

  test('keeps its version while it is slow, and reports that of a slow replacement later', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'roost-software-'))
    const file = join(dir, 'tool')
    const install = (version: string): void =>
      writeFileSync(file, `#!/bin/sh\nwhile [ -e ${dir}/busy ]; do sleep 0.02; done\necho ${version}\n`, {
        mode: 0o755,
      })
    const late = Promise.withResolvers<void>()
    const versions = new SoftwareVersions(late.resolve)
    try {
      install('4.2')
      expect(await versions.versionOf(file, [], 30_000)).toBe('4.2')
      writeFileSync(join(dir, 'busy'), '')
      expect(await versions.versionOf(file, [], 20)).toBe('4.2')
      install('5.0.1')
      expect(await versions.versionOf(file, [], 20)).toBeUndefined()
      rmSync(join(dir, 'busy'))
      await late.promise
      expect(await versions.versionOf(file, [], 0)).toBe('5.0.1')
    } finally {
      versions.stop()
      rmSync(dir, { recursive: true })
    }
  })

  test('is not listed if it is not installed', async () => {
    const measured = await measureStatic({ dataDir, software: ['no-such-program', '/no/such/path'], labels: {} })
    expect(measured['Software']).toEqual([])
  })
})

test('a label overrides a measurement case-insensitively', () => {
  expect(withLabels({ Cores: 2, Os: 'LINUX' }, { cores: 1, rack: 'b' })).toEqual({ Os: 'LINUX', cores: 1, rack: 'b' })
})

describe('dynamic attributes', () => {
  test('are valid in a query', () => {
    const measured = measureDynamic({ dataDir, production: true })
    expect(checkAttributes(measured)).toEqual(measured)
    expect(measured['Production']).toBe(true)
  })

  test.runIf(hasProc)('do not exceed the totals in /proc', () => {
    const measured = measureDynamic({ dataDir, production: false })
    expect(measured['Load']).toBeGreaterThanOrEqual(0)
    expect(measured['FreeMemory']).toBeGreaterThan(0)
    expect(measured['FreeMemory']).toBeLessThan(meminfo('MemTotal'))
    expect(measured['FreeDisk']).toBeGreaterThan(0)
    expect(measured['FreeDisk']).toBeLessThanOrEqual(statfsSync(dataDir).blocks * statfsSync(dataDir).bsize)
  })
})
