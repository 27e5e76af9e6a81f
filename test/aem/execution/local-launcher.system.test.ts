import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { UnitDirectory } from '../../../aem/execution/index.ts'
import { readMark } from '../../../aem/execution/system/process.ts'
import type { InputFile, UnitOrder } from '../../../aem/protocol/index.ts'
import { canMount } from '../../support/mount.ts'
import { orderFor, run, startLauncher, temporaryDirectory, type Started } from './fixture.ts'

const text = (started: Started, unitId: string, stream: 'stdout' | 'stderr'): string =>
  readFileSync(started.launcher.directoryOf(unitId).stream(stream), 'utf8')

const isGone = (pid: number): boolean => {
  try {
    return /\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return true
  }
}

async function until(condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + 20_000
  while (!condition()) {
    if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${condition}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}

describe("reports the command's exit status", () => {
  test.each([
    ['a list with exit status 0', ['true'], { kind: 'exited', code: 0 }],
    ['a shell command that fails', 'exit 7', { kind: 'exited', code: 7 }],
    ['a status that no signal has', 'exit 255', { kind: 'exited', code: 255 }],
    ['a death by signal', 'kill -9 $$', { kind: 'signalled', signal: 'KILL' }],
    [
      'an interrupt, which shells let background jobs ignore',
      'kill -INT $$; sleep 5',
      { kind: 'signalled', signal: 'INT' },
    ],
    ['a program that is not there', ['no-such-program'], { kind: 'exited', code: 127 }],
    ['a program whose name begins with a hyphen', ['-c'], { kind: 'exited', code: 127 }],
  ] as const)('%s', async (_name, command, exit) => {
    expect(await run(startLauncher(), orderFor(command))).toEqual(exit)
  })
})

describe('a unit gets', () => {
  test('a private sandbox as its working directory', async () => {
    const started = startLauncher()
    const order = orderFor('pwd; echo "$ROOST_SANDBOX"; touch made-here')
    await run(started, order)
    const { work } = started.launcher.directoryOf(order.unitId)
    expect(text(started, order.unitId, 'stdout')).toBe(`${work}\n${work}\n`)
    expect(readdirSync(work)).toEqual(['made-here'])
    expect(statSync(work).mode & 0o777).toBe(0o700)
  })

  test('its arguments unchanged', async () => {
    const started = startLauncher()
    const order = orderFor(['printf', '%s|', 'a b', '$HOME', "it's", '', '*'])
    await run(started, order)
    expect(text(started, order.unitId, 'stdout')).toBe("a b|$HOME|it's||*|")
  })

  test("its own and roost's variables, but not the daemon's", async () => {
    process.env['ROOST_TEST_SECRET'] = 'of the daemon'
    onTestFinished(() => void delete process.env['ROOST_TEST_SECRET'])
    const started = startLauncher()
    const order = orderFor(['/usr/bin/env'], { env: { COLOUR: 'green', PATH: '/nowhere' }, index: 2, count: 5 })
    await run(started, order)
    const env = new Map(
      text(started, order.unitId, 'stdout')
        .trim()
        .split('\n')
        .map((line) => line.split(/=(.*)/s) as [string, string]),
    )
    expect(env.get('COLOUR')).toBe('green')
    expect(env.get('PATH')).toBe('/nowhere')
    expect(env.get('ROOST_INDEX')).toBe('2')
    expect(env.get('ROOST_COUNT')).toBe('5')
    expect(env.get('ROOST_UNIT')).toBe(order.unitId)
    expect(env.has('ROOST_TEST_SECRET')).toBe(false)
  })

  test('its own session and process group', async () => {
    const started = startLauncher()
    const order = orderFor('read -r stat </proc/$$/stat; set -- ${stat##*) }; echo $$ $3 $4')
    await run(started, order)
    const [pid, group, session] = text(started, order.unitId, 'stdout').trim().split(' ')
    expect([group, session]).toEqual([pid, pid])
  })

  test('the requested working directory', async () => {
    const started = startLauncher()
    const order = orderFor('pwd', { workdir: 'deep/down' })
    await run(started, order)
    expect(text(started, order.unitId, 'stdout')).toMatch(/work\/deep\/down\n$/)
  })
})

describe('limits', () => {
  test('the time limit ends a unit and is reported as a timeout', async () => {
    expect(await run(startLauncher(), orderFor('sleep 30', { limits: { timeMs: 100 } }))).toEqual({ kind: 'timeout' })
  })

  test('the time limit ends a unit that ignores TERM', async () => {
    const order = orderFor("trap '' TERM; while :; do sleep 1; done", { limits: { timeMs: 100 } })
    expect(await run(startLauncher(), order)).toEqual({ kind: 'timeout' })
  })

  test('a unit that ends early leaves no timer process behind', async () => {
    const started = startLauncher()
    const order = orderFor('true', { limits: { timeMs: 3_600_123 } })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    await until(() => !execFileSync('ps', ['-wweo', 'stat,args'], { encoding: 'utf8' }).includes(' 3600123 '))
  })

  const service = { name: 'web', health: { intervalMs: 1_000 } } as NonNullable<UnitOrder['service']>

  test("all of a job's long output is kept", async () => {
    const started = startLauncher()
    const order = orderFor('yes | head -c 3000000; sleep 1')
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId, 'stdout') === 'y\n'.repeat(1_500_000)).toBe(true)
  })

  test.runIf(canMount())("a job whose long output grows into the disk's reserve fails, and keeps it", async () => {
    const disk = temporaryDirectory()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=40m', 'tmpfs', disk])
    onTestFinished(() => void execFileSync('umount', ['-l', disk]))
    const started = startLauncher({ root: join(disk, 'units') })
    const order = orderFor('yes | head -c 37M; while echo y; do sleep 0.05; done')
    expect(await run(started, order)).toMatchObject({ reason: 'its node has no disk space for more output' })
    expect(text(started, order.unitId, 'stdout')).not.toContain('\0')
  })

  test("a service's long output is rotated while it keeps writing", async () => {
    const started = startLauncher()
    const order = orderFor(
      'yes | head -c 3000000; while [ "$(head -c 1 ../../../../stdout)" = y ]; do sleep 0.05; done; echo end',
      { service },
    )
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId, 'stdout').slice(2_999_998)).toBe('y\nend\n')
  })

  test.runIf(canMount()).each(['exec sleep 60', 'sleep 60'])(
    'long output stops a service, with a message, if the disk cannot punch holes: %s',
    async (rest) => {
      const disk = temporaryDirectory()
      execFileSync('mount', ['-t', 'ramfs', 'ramfs', disk])
      onTestFinished(() => void execFileSync('umount', ['-l', disk]))
      const started = startLauncher({ root: join(disk, 'units') })
      const order = orderFor(`trap 'exit 1' XFSZ; yes | head -c 3000000; ${rest}`, { service })
      expect(await run(started, order)).toEqual({
        kind: 'signalled',
        signal: 'XFSZ',
        reason: expect.stringContaining('stdout exceeds'),
      })
      expect(text(started, order.unitId, 'stderr')).toContain('roost: stdout exceeds 1048576 bytes')
    },
  )
})

describe('signals', () => {
  test('reach the whole process group', async () => {
    const started = startLauncher()
    const order = orderFor('sleep 60 & echo $!; wait')
    await started.launcher.start(order)
    await until(() => text(started, order.unitId, 'stdout').includes('\n'))
    await started.launcher.signal(order.unitId, 'TERM')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'TERM' })
    await until(() => isGone(Number(text(started, order.unitId, 'stdout'))))
  })

  test('KILL ends a unit that ignores TERM', async () => {
    const started = startLauncher()
    const order = orderFor("trap '' TERM; echo ready; while :; do sleep 1; done")
    await started.launcher.start(order)
    await until(() => text(started, order.unitId, 'stdout').includes('ready'))
    await started.launcher.signal(order.unitId, 'TERM')
    await started.launcher.signal(order.unitId, 'KILL')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
  })

  test('are not lost right after the start', async () => {
    const started = startLauncher()
    const order = orderFor('sleep 60')
    await started.launcher.start(order)
    await started.launcher.signal(order.unitId, 'KILL')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'signalled', signal: 'KILL' })
  })

  test('are ignored for ended or unknown units', async () => {
    const started = startLauncher()
    const order = orderFor('true')
    await run(started, order)
    await started.launcher.signal(order.unitId, 'TERM')
    await started.launcher.signal(orderFor('true').unitId, 'TERM')
  })

  test('background processes end with the unit', async () => {
    const started = startLauncher()
    const order = orderFor('sleep 60 & echo $!')
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 125 })
    await until(() => isGone(Number(text(started, order.unitId, 'stdout'))))
  })
})

describe('the unit lifecycle', () => {
  test('starting is idempotent, even after the unit has ended', async () => {
    const started = startLauncher()
    const order = orderFor('echo ran')
    await Promise.all([started.launcher.start(order), started.launcher.start(order)])
    await started.exitOf(order.unitId)
    await started.launcher.start(order)
    expect(text(started, order.unitId, 'stdout')).toBe('ran\n')
    expect(readdirSync(started.root)).toHaveLength(1)
  })

  test('an overlong command fails and leaves nothing behind', async () => {
    const started = startLauncher()
    const order = orderFor(['echo', 'x'.repeat(300_000)])
    await expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
    expect(readdirSync(started.root)).toEqual([])
  })

  test('forgetting an ended unit removes its files', async () => {
    const started = startLauncher()
    const order = orderFor('true')
    await run(started, order)
    await started.launcher.forget(order.unitId)
    expect(readdirSync(started.root)).toEqual([])
    expect(() => started.launcher.directoryOf(order.unitId)).toThrow(/has no files on this node/)
  })
})

describe('input files', () => {
  const bytes = new TextEncoder().encode('some words to count\n')
  const input = (name: string): InputFile => ({
    name,
    bytes: bytes.length,
    sha256: createHash('sha256').update(bytes).digest('hex'),
  })
  const serving = (served: Uint8Array) => ({
    fetchInput: async () => new Blob([served as Uint8Array<ArrayBuffer>]).stream(),
  })

  test('are in the sandbox before the unit starts', async () => {
    const started = startLauncher(serving(bytes))
    const order = orderFor('cat words.txt deep/words.txt', { inputs: [input('words.txt'), input('deep/words.txt')] })
    expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, order.unitId, 'stdout')).toBe('some words to count\n'.repeat(2))
  })

  test.each([
    ['other bytes of the same length', new Uint8Array(bytes.length)],
    ['fewer bytes', bytes.subarray(1)],
    ['more bytes', new Uint8Array([...bytes, 0])],
  ])('that differ from the signed ones are rejected: %s', async (_name, served) => {
    const started = startLauncher(serving(served))
    const order = orderFor('true', { inputs: [input('words.txt')] })
    await expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
    expect(readdirSync(started.root)).toEqual([])
  })

  test.each(['../escaped', '/tmp/escaped', 'a/../../escaped', 'a//b', '.', 'a\0b', '..', 'x'.repeat(300), 'a\ud800b'])(
    'with an unsafe or invalid name are rejected: %j',
    async (name) => {
      const started = startLauncher(serving(bytes))
      const order = orderFor('true', { inputs: [input(name)] })
      await expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
      expect(existsSync(join(started.root, 'escaped'))).toBe(false)
      expect(readdirSync(started.root)).toEqual([])
    },
  )

  test('with conflicting paths are rejected', async () => {
    const started = startLauncher(serving(bytes))
    const order = orderFor('true', { inputs: [input('a'), input('a/b')] })
    await expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
  })

  test('are abandoned, and the unit never starts, if it is stopped during the fetch', async () => {
    const fetching = Promise.withResolvers<void>()
    const started = startLauncher({
      fetchInput: (_order, _name, signal) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => reject(new Error('given up')))
          fetching.resolve()
        }),
    })
    const order = orderFor('true', { inputs: [input('words.txt')] })
    const outcome = expect(started.launcher.start(order)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
    await fetching.promise
    await started.launcher.signal(order.unitId, 'TERM')
    await outcome
    expect(readdirSync(started.root)).toEqual([])
  })
})

test.runIf(canMount())('a full disk is a typed error and leaves no half-started unit', async () => {
  const disk = temporaryDirectory()
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', disk])
  onTestFinished(() => void execFileSync('umount', ['-l', disk]))
  const bytes = new Uint8Array(256 * 1024)
  const started = startLauncher({
    root: join(disk, 'units'),
    fetchInput: async () => new Blob([bytes]).stream(),
  })
  const inputs = [{ name: 'big', bytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') }]
  await expect(started.launcher.start(orderFor('true', { inputs }))).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(readdirSync(started.root)).toEqual([])
})

test.runIf(canMount())('a disk that fills up while the unit runs does not lose its exit code', async () => {
  const disk = temporaryDirectory()
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'tmpfs', disk])
  onTestFinished(() => void execFileSync('umount', ['-l', disk]))
  const started = startLauncher({ root: join(disk, 'units') })
  const order = orderFor('head -c 1000000 /dev/zero >filler; exit 42')
  expect(await run(started, order)).toEqual({ kind: 'exited', code: 42 })
  expect(readMark(join(started.launcher.directoryOf(order.unitId).path, 'group'))).toBeDefined()
})

test.runIf(canMount()).each([
  ['blocks', 'cat /dev/zero >big'],
  ['inodes', 'cat /dev/zero >big; while true >"small.$((n += 1))"; do :; done'],
])('a unit that has taken all %s can be suspended, resumed and killed', async (lacking, fill) => {
  const [disk, ready] = [temporaryDirectory(), join(temporaryDirectory(), 'pid')]
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k,nr_inodes=100', 'tmpfs', disk])
  onTestFinished(() => void execFileSync('umount', ['-l', disk]))
  const { launcher, root, exitOf } = startLauncher({ root: join(disk, 'units') })
  const order = orderFor(`{ ${fill}; } 2>/dev/null; echo $$ >${ready}; exec sleep 600`, { limits: { timeMs: 600_000 } })
  const { unitId } = order
  await launcher.start(order)
  await until(() => existsSync(ready) && statSync(ready).size > 0)
  const isStopped = (): boolean => readFileSync(`/proc/${Number(readFileSync(ready))}/stat`, 'utf8').includes(') T ')
  const directory = launcher.directoryOf(unitId)
  const pausedMs = (): number => Number(readFileSync(join(directory.path, 'paused')))

  await launcher.suspend(unitId)
  expect([isStopped(), launcher.isSuspended(unitId)]).toEqual([true, true])
  const suspendedAtS = directory.suspendedAtS!
  if (lacking === 'blocks') {
    const [found] = await UnitDirectory.list(root)
    expect(found!.directory.suspendedAtS).toBeGreaterThan(suspendedAtS - 1)
  }
  await until(() => uptime() > suspendedAtS + 0.01)
  await launcher.resume(unitId)
  expect([isStopped(), launcher.isSuspended(unitId), pausedMs() > 0]).toEqual([false, false, true])

  await launcher.suspend(unitId)
  directory.markOverQuota(1_000)
  await launcher.signal(unitId, 'KILL')
  expect(await exitOf(unitId)).toEqual({ kind: 'over-quota', quotaBytes: 1_000 })
})
