import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { describe, expect, test, vi } from 'vitest'
import { probeHost, SandboxResults, type LauncherDependencies } from '../../../aem/execution/index.ts'
import { MemoryGauge } from '../../../aem/execution/metering/index.ts'
import { JournalFile } from '../../../aem/execution/runners/journal-file.ts'
import { elementOrderOf, type UnitOrder } from '../../../aem/protocol/index.ts'
import { orderFor, quiet, startLauncher, temporaryDirectory, text } from './fixture.ts'
import { isolators } from './isolators.ts'
import { until } from './processes.ts'

describe.each([{ name: 'no isolation', isolator: undefined }, ...isolators])('runners with $name', ({ isolator }) => {
  /** Opens a journal for an array in which element N runs the Nth command. */
  async function open(commands: readonly string[], changes: Partial<UnitOrder> = {}, host: object = {}) {
    const place = temporaryDirectory()
    const root = join(place, 'units')
    const probed = await probeHost({ root, images: join(place, 'images') }, quiet)
    const dependencies: Partial<LauncherDependencies> = {
      root,
      capabilities: { ...probed, ...host, ...(isolator && { isolator }) },
      fetchInput: async () => new Blob(['input']).stream(),
    }
    const started = startLauncher(dependencies, { outputBytesMax: 1024 ** 3 })
    const script = `case $ROOST_ARRAY_INDEX in ${commands.map((one, at) => `${at + 1}) ${one};;`).join(' ')} esac`
    const array = { index: 1, count: commands.length }
    const template = orderFor(script, { array, ...(isolator && { isolate: { network: false } }), ...changes })
    const journal = (await started.launcher.openJournal(`${template.jobId}.1.9`, template))!
    const id = (index: number): string => elementOrderOf(template, index).unitId
    const start = (index: number) => journal.start(elementOrderOf(template, index), undefined)
    const run = (index: number) => start(index).then(() => started.exitOf(id(index)))
    const output = (index: number): string => text(started, id(index))
    return { ...started, started, dependencies, journal, id, start, run, output }
  }

  test('an exit code above 128 is not taken for a signal', async () => {
    const { run, output } = await open(['test -e /proc/$$/fd/3 && echo open; exit 143', 'kill $$'])
    expect([await run(1), output(1)]).toEqual([{ kind: 'exited', code: 143 }, ''])
    expect(await run(2)).toEqual({ kind: 'signalled', signal: 'TERM' })
  })

  test('only an element that leaves a process behind fails', async () => {
    const { run, id, started } = await open(['while echo a; do sleep 0.1; done & true', 'sleep 300 & kill $!'])
    expect(await run(1)).toEqual({ kind: 'exited', code: 125 })
    expect(await run(2)).toEqual({ kind: 'exited', code: 0 })
    expect(text(started, id(1), 'stderr').match(/were killed/g)).toHaveLength(1)
    expect(started.launcher.warningOf(id(1))).toContain('were killed')
    expect(text(started, id(2), 'stderr')).toBe('')
  })

  if (!isolator)
    test('only an element that writes beside its sandbox is warned of it', async () => {
      const { run, id, started, output } = await open(['true', 'mkdir ../results; touch ../results/a', 'ls ..'])
      for (const index of [1, 2, 3]) expect(await run(index)).toEqual({ kind: 'exited', code: 0 })
      const warnings = [1, 2, 3].map((index) => text(started, id(index), 'stderr').match(/not fetched: .*/g))
      expect([warnings, output(3)]).toEqual([[null, ['not fetched: ../results/a'], null], 'work\n'])
    })

  test('scratch files go into the journal, and only the first element with any keeps its sandbox', async () => {
    const write = 'ls $TMPDIR ~; mkdir $TMPDIR/pip-1; echo $ROOST_ARRAY_INDEX | tee ~/a $TMPDIR/pip-1/c >$TMPDIR/b'
    const { run, id, launcher } = await open([write, write, write], { folder: { here: true } })
    for (const index of [1, 2, 3]) expect(await run(index)).toEqual({ kind: 'exited', code: 0 })
    expect(launcher.warningOf(id(1))).toContain('--all')
    expect([1, 2, 3].map((index) => launcher.journals!.find(id(index)) !== undefined)).toEqual([false, true, true])
    const extracted = new SandboxResults(launcher.orderOf(id(3))!, launcher.directoryOf(id(3)))
    for (const results of [launcher.journals!.find(id(3))!, extracted]) {
      expect([...(await results.entries())].map(({ name }) => name).sort()).toEqual(['/tmp/b', '/~/a'])
      for (const name of ['/tmp/b', '/~/a']) expect(await textOf(results.read(name, 9))).toBe('3\n')
    }
  })

  const inputs = (count: number) =>
    Array.from({ length: count }, (_, at) => ({ name: `in/${at}`, bytes: 5, sha256: hash('sha256', 'input') }))

  test.each([1, 40])('elements with %i inputs share a sandbox, and see nothing of each other', async (count) => {
    const write = 'mkdir -p in/d/.cache; echo one >in/d/é; ln -s "$PWD/in/0" link; touch "$TMPDIR/left" in/d/.cache/x'
    const look = 'echo $ROOST_SANDBOX; ls -d in/d link "$TMPDIR/left" 2>/dev/null; echo $ROOST_UNIT $PERL5OPT >&2'
    const { launcher, started, journal, id, run, output } = await open([`${look}; ${write}; exit 3`, look], {
      inputs: inputs(count),
      env: { PERL5OPT: '-Mmissing' },
      outputs: ['in/d/é'],
    })
    expect([await run(1), await run(2)]).toMatchObject([{ code: 3 }, { code: 0 }])
    expect(output(2)).toBe(output(1))
    expect(text(started, id(2), 'stderr')).toBe(`${id(2)} -Mmissing\n`)
    await journal.close()
    for (const results of [
      launcher.journals!.find(id(1))!,
      new SandboxResults(launcher.orderOf(id(1))!, launcher.directoryOf(id(1))),
    ]) {
      const entries = [...(await results.entries())].map(({ type, name }) => `${type} ${name}`)
      expect(entries.sort()).toEqual([
        'cache in/d/.cache',
        'directory in/d',
        'file /tmp/left',
        'file in/d/é',
        'file in/d/é',
        'link link',
      ])
      expect(await textOf(results.read('in/d/é', 100))).toBe('one\n')
    }
    await launcher.forget(journal.id)
    await until(() => readdirSync(started.root).length === 0)
  })

  test('an element that leaves what cannot be undone is the last in its sandbox', async () => {
    const leftovers = [
      '(setsid sleep 600 &)',
      'ln in/0 l; echo more >>l; rm l',
      'chmod 500 in',
      'head -c 2000000 /dev/zero >big',
      'kill -USR1 $$',
    ]
    if (isolator) leftovers.push('touch /dev/shm/x')
    const commands = [...leftovers, 'true'].map((one) => `echo $ROOST_SANDBOX; ${one}`)
    const { run, output } = await open(commands, { inputs: inputs(40) })
    for (const [at, command] of commands.entries())
      expect(await run(at + 1)).toMatchObject(
        command.includes('kill') ? { signal: 'USR1' } : { code: at === 0 ? 125 : 0 },
      )
    expect(new Set(commands.map((_, at) => output(at + 1))).size).toBe(commands.length)
  })

  test('a signal reaches the current element, which is not charged for earlier ones', async () => {
    const busy = `perl -e '1 until (times)[0] + (times)[1] > 0.2'`
    const { launcher, id, start, run, output, exitOf } = await open([
      busy,
      'trap "exit 7" TERM; echo up; sleep 600 & wait',
    ])
    await run(1)
    await start(2)
    await until(() => output(2) === 'up\n')
    await launcher.signal(id(2), 'TERM')
    expect(await exitOf(id(2))).toEqual({ kind: 'exited', code: 7 })
    const cpuMs = (index: number): number =>
      launcher.usageOf(id(index))!.userMs! + launcher.usageOf(id(index))!.systemMs!
    expect([cpuMs(1) >= 180, cpuMs(2) < 180]).toEqual([true, true])
  })

  if (isolator?.name === 'bubblewrap')
    test('each element has its own limits', async () => {
      const { launcher, id, run } = await open(
        ['sleep 1', 'sleep 600', 'true', `perl -e '$_ = "x" x shift' 200000000; true`],
        {
          limits: { timeMs: 5_000, memoryBytes: 64 * 1024 ** 2 },
        },
      )
      expect([await run(1), await run(2)]).toMatchObject([{ code: 0 }, { kind: 'timeout' }])
      expect(launcher.usageOf(id(2))!.wallMs).toBeGreaterThan(4_900)
      if (launcher.capabilities?.cgroups)
        expect([await run(3), await run(4)]).toMatchObject([{ code: 0 }, { kind: 'oom' }])
    })

  if (!isolator)
    test('without cgroups, an element is not killed for the memory of the one before it', async () => {
      const gate = join(temporaryDirectory(), 'go')
      const hog = `perl -e '$_ = "x" x shift; select undef, undef, undef, 0.05 until -e "${gate}$ENV{ROOST_ARRAY_INDEX}"' 100000000`
      const limits = { memoryBytes: 64 * 1024 ** 2 }
      const { started, id, start, run } = await open([hog, 'sleep 0.3', hog], { limits }, { cgroups: undefined })
      // Delays the measurement that decides on the kill until the next element runs.
      const [measured, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const { measure } = MemoryGauge.prototype
      let excessesCount = 0
      using _spy = vi.spyOn(MemoryGauge.prototype, 'measure').mockImplementation(async function (
        this: MemoryGauge,
        pids,
        limitBytes,
      ) {
        const bytes = await measure.call(this, pids, limitBytes)
        if (bytes > limitBytes) excessesCount++
        if (excessesCount < 2 || bytes <= limitBytes) return bytes
        measured.resolve()
        return resumed.promise.then(() => bytes)
      })
      await start(1)
      await measured.promise
      writeFileSync(`${gate}1`, '')
      await started.exitOf(id(1))
      await start(2)
      resumed.resolve()
      expect([await started.exitOf(id(2)), await run(3)]).toMatchObject([{ code: 0 }, { kind: 'oom' }])
    })

  test('a restart loses neither an ended nor a running element, and ignores a torn record', async () => {
    const commands = ['echo one', 'echo two', 'echo three; until [ -e go ]; do sleep 0.05; done; exit 4']
    const { launcher, root, dependencies, journal, id, start, run } = await open(commands)
    await journal.claim(9, [1, 2, 3, 4])
    await run(1)
    await run(2)
    journal.settle([id(1)])
    await start(3)
    const { path, work } = launcher.directoryOf(id(3))
    launcher.close()
    // A killed daemon would not have recorded the takeover.
    writeFileSync(join(path, 'takeover'), ' ')
    const file = join(root, `${journal.id}.journal`, 'journal')
    appendFileSync(file, readFileSync(file).subarray(0, 40))

    const next = startLauncher(dependencies)
    const [recovered] = await next.launcher.recoverJournals()
    expect(recovered!.unsettled.map(({ order, outcome }) => [order.unitId, outcome?.code])).toEqual([
      [id(2), 0],
      [id(3), undefined],
    ])
    expect(recovered!.inDoubt.size).toBe(0)
    const states = (await next.launcher.recover()).map(({ order, state }) => [order.unitId, state])
    expect(Object.fromEntries(states)).toEqual({ [id(2)]: 'exited', [id(3)]: 'running' })
    writeFileSync(join(work, 'go'), '')
    expect(await next.exitOf(id(3))).toEqual({ kind: 'exited', code: 4 })
    expect([1, 2, 3].map((index) => text(next, id(index)))).toEqual(['one\n', 'two\n', 'three\n'])
  })
})

test('after the machine has restarted, unsettled claims are in doubt', async () => {
  const { launcher, root } = startLauncher()
  const order = orderFor('true', { array: { index: 1, count: 3 } })
  const file = new JournalFile(join(root, `${order.jobId}.1.9.journal`))
  mkdirSync(file.path)
  file.append({ type: 'header', version: 1, bootId: 'earlier', order })
  file.append({ type: 'claim', range: 9, elements: [1, 2, 3] })
  file.append({ type: 'settled', elements: [1] })
  file.release()
  expect(await launcher.recoverJournals()).toMatchObject([{ inDoubt: new Map([[9, [2, 3]]]) }])
})

test('an element whose directory a power cut has damaged is copied out of its journal again', async () => {
  const { launcher, root } = startLauncher()
  const order = orderFor('true', { array: { index: 1, count: 1 } })
  const file = new JournalFile(join(root, `${order.jobId}.1.9.journal`))
  mkdirSync(file.path)
  file.append({ type: 'header', version: 1, bootId: 'earlier', order })
  const outcome = { code: 0, startedAtMs: 0, endedAtMs: 0, usage: {}, empty: [] }
  file.append({ type: 'exit', element: 1, outcome, logBytes: [3, 0], changes: [], declared: [] }, [Buffer.from('log')])
  file.append({ type: 'settled', elements: [1] })
  file.release()
  const copy = join(root, `${elementOrderOf(order, 1).unitId}.00000000`)
  mkdirSync(copy)
  for (const name of ['order', 'stdout']) writeFileSync(join(copy, name), '')
  await (await launcher.recoverJournals())[0]!.close()
  expect(readFileSync(join(copy, 'stdout'), 'utf8')).toBe('log')
  expect(readdirSync(copy)).toContain('flushed')
})
