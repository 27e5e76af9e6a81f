import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ForkServer, SHIM_UNITS_COUNT_MAX, type StartedShim } from '../../../aem/execution/shim/fork-server.ts'
import { send } from '../../../aem/execution/unit-processes.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, run, startLauncher, temporaryDirectory } from './fixture.ts'
import { forkServer } from './host-capabilities.ts'

/** Starts a command through the fork server, in a new directory. */
async function beginIn(
  one: ForkServer,
  run: string | readonly string[],
  env = {},
): Promise<StartedShim & { work: string }> {
  const dir = temporaryDirectory()
  const work = join(dir, 'work')
  mkdirSync(work)
  const shim = { dir, path: '/usr/bin:/bin', timeMs: undefined, graceMs: 100, run }
  return { work, ...(await one.begin({ shim, cwd: work, env })) }
}

/** Opens a fork server for this test, with a function that kills its Perl process. */
async function openOwn(): Promise<{ own: ForkServer; killPerl: () => void }> {
  const own = (await ForkServer.open())!
  onTestFinished(() => own.close())
  const parent = `read -r stat </proc/$PPID/stat; set -- \${stat##*) }; echo $2 >perl`
  const { work, ended } = await beginIn(own, parent)
  await ended
  return { own, killPerl: () => void process.kill(Number(readFileSync(join(work, 'perl'), 'utf8')), 'SIGKILL') }
}

describe.runIf(forkServer)('the fork server', () => {
  test('passes arguments and variables unchanged, and makes the unit a session leader', async () => {
    const text = ' two\nlines, "quoted" \'and\' ümlauts '
    const script = 'printf %s "$1$2$EXTRA" >words; cut -d" " -f6 /proc/$$/stat >session; echo $$ >own'
    const { work, ended } = await beginIn(forkServer!, ['/bin/sh', '-c', script, 'sh', text, ''], { EXTRA: text })
    expect(await ended).toBe(true)
    const read = (name: string): string => readFileSync(join(work, name), 'utf8')
    expect(read('words')).toBe(text + text)
    expect(read('session')).toBe(read('own'))
  })

  test('leaks no blocked or ignored signals and no file descriptors', async () => {
    const output = async (...run: string[]): Promise<string> => {
      const { work, ended } = await beginIn(forkServer!, run)
      await ended
      return readFileSync(join(dirname(work), 'stdout'), 'utf8')
    }
    expect(await output('grep', '-E', 'Sig(Blk|Ign)', '/proc/self/status')).toMatch(/^SigBlk:\s0+\nSigIgn:\s0+\n$/)
    // Descriptor 3 is the directory being listed.
    expect(await output('ls', '/proc/self/fd')).toBe('0\n1\n2\n3\n')
  })

  test('reports the exits of many concurrent units', async () => {
    const many = await Promise.all(Array.from({ length: 50 }, (_, index) => beginIn(forkServer!, `exit ${index}`)))
    expect(await Promise.all(many.map(({ ended }) => ended))).toEqual(many.map(() => true))
    for (const [index, { work }] of many.entries())
      expect(readFileSync(join(dirname(work), 'exit'), 'utf8')).toBe(`exited ${index} . itself\n`)
  })

  test('reuses the shim of a short unit without leaking its environment or usage', async () => {
    const { own } = await openOwn()
    const started = startLauncher({ capabilities: { forkServer: own } })
    const script = 'echo $PPID; echo "$SECRET"'
    const busy = `perl -e '1 until (times)[0] > 0.2'; head -c 1000000 /dev/zero >zeros`
    const stdout = async (order: UnitOrder): Promise<string[]> => {
      await run(started, order)
      return readFileSync(started.launcher.directoryOf(order.unitId).stream('stdout'), 'utf8').split('\n')
    }
    let first: UnitOrder, second: UnitOrder, before: string[], after: string[]
    // On a busy machine, the first unit may take too long for its shim to be reused.
    do {
      before = await stdout((first = orderFor(`${script}; ${busy}`, { env: { SECRET: 'first' } })))
      after = await stdout((second = orderFor(`${script}; sleep 0.6`)))
    } while (before[0] !== after[0])
    expect([before[1], after[1]]).toEqual(['first', ''])
    // The second unit runs long enough to be sampled.
    expect(started.launcher.usageOf(first.unitId)?.userMs).toBeGreaterThanOrEqual(200)
    expect(started.launcher.usageOf(second.unitId)?.userMs).toBeLessThan(100)
    expect(started.launcher.usageOf(second.unitId)?.writtenBytes).toBeLessThan(500_000)
  })

  test('retires a shim after many units or when it is idle', async () => {
    const { own } = await openOwn()
    const shims = new Map<string, number>()
    for (let count = 0; count <= SHIM_UNITS_COUNT_MAX; count++) {
      const { work, ended } = await beginIn(own, 'echo $PPID >shim')
      await ended
      const shim = readFileSync(join(work, 'shim'), 'utf8').trim()
      shims.set(shim, (shims.get(shim) ?? 0) + 1)
    }
    expect(shims.size).toBeGreaterThan(1)
    expect(Math.max(...shims.values())).toBeGreaterThan(1)
    await expect
      .poll(() => [...shims.keys()].filter((pid) => existsSync(`/proc/${pid}`)), { timeout: 20_000 })
      .toEqual([])
  })

  test('sends a request larger than a pipe to an idle shim, and skips a killed shim', async () => {
    const { own } = await openOwn()
    const long = await beginIn(own, 'echo $PPID ${#ONE} ${#TWO} >said', {
      ONE: 'x'.repeat(100_000),
      TWO: 'y'.repeat(100_000),
    })
    await long.ended
    const [shim, ...lengths] = readFileSync(join(long.work, 'said'), 'utf8').trim().split(' ')
    expect(lengths).toEqual(['100000', '100000'])
    send(Number(shim), 'SIGKILL')
    await expect.poll(() => existsSync(`/proc/${shim}`), { timeout: 20_000 }).toBe(false)
    const next = await beginIn(own, 'exit 3')
    await next.ended
    expect(readFileSync(join(dirname(next.work), 'exit'), 'utf8')).toBe('exited 3 . itself\n')
  })

  test('is restarted after being killed, without affecting running units', async () => {
    const { own, killPerl } = await openOwn()
    const gate = join(temporaryDirectory(), 'gate')
    const { ended } = await beginIn(own, `while [ -d ${dirname(gate)} ] && [ ! -e ${gate} ]; do sleep 0.05; done`)
    killPerl()
    expect(await ended).toBe(false)
    const after = await beginIn(own, `echo >${gate}`)
    expect(await after.ended).toBe(true)
  })

  test("can be killed without losing a unit's exit status", async () => {
    const { own, killPerl } = await openOwn()
    const started = startLauncher({ capabilities: { forkServer: own } })
    const order = orderFor('while [ -d "$PWD" ] && [ ! -e gate ]; do sleep 0.05; done; exit 3')
    await started.launcher.start(order)
    killPerl()
    writeFileSync(join(started.launcher.directoryOf(order.unitId).work, 'gate'), '')
    expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 3 })
  })
})
