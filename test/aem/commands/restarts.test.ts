import { appendFileSync, closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import { logs } from '../../../aem/commands/results/logs.ts'
import { watchJob, type WatchOptions } from '../../../aem/commands/results/watch.ts'
import { createOutput } from '../../../node/cli/output.ts'
import type { CommandContext, Output } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

const { signal } = new AbortController()
const CHUNK_BYTES = 1_000

/** An event, or something to do between two events. `out` and `err` are what a unit that starts will print. */
type Step = { readonly type: string; readonly [field: string]: unknown } | (() => void)

function streamTo(fd: number): Writable {
  const write = (chunk: Buffer, _: unknown, done: () => void): void => {
    writeSync(fd, chunk)
    done()
  }
  return Object.assign(new Writable({ write }), { fd })
}

function openFile(flag: 'w' | 'a' = 'w'): { path: string; fd: number; text(): string } {
  const directory = mkdtempSync(join(tmpdir(), 'roost-restarts-'))
  const path = join(directory, 'out')
  const fd = openSync(path, flag)
  onTestFinished(() => {
    closeSync(fd)
    rmSync(directory, { recursive: true })
  })
  return { path, fd, text: () => readFileSync(path, 'utf8') }
}

function openPipe(): { stream: Writable; text(): string } {
  let text = ''
  const write = (chunk: Buffer, _: unknown, done: () => void): void => {
    text += String(chunk)
    done()
  }
  return { stream: new Writable({ write }), text: () => text }
}

const outputTo = (stdout: Writable, stderr = openPipe().stream): Output =>
  createOutput({ stdout, stderr }, { json: false })

const contextFor = (output: Output, fetch: (url: URL) => unknown): CommandContext =>
  ({
    signal,
    output,
    node: () => Promise.reject(new RoostError('NOT_MEMBER', 'nothing is signed here')),
    sign() {},
    fetch: async (url: string) => fetch(new URL(url)),
  }) as unknown as CommandContext

/** Follows a job whose units print at once, with time for that between its events. Returns the error's code. */
async function watch(
  output: Output,
  steps: readonly Step[],
  { description = {}, ...options }: Partial<WatchOptions> & { description?: object } = {},
): Promise<string | undefined> {
  async function* events(): AsyncGenerator<Uint8Array> {
    for (const [at, step] of [...steps, { type: 'ended' }].entries()) {
      for (let turns = 0; turns < 5; turns++) await turn()
      if (typeof step === 'function') {
        step()
        continue
      }
      const event = { reason: '', ...step }
      const { element } = step as { element?: number }
      const entry = element ? { type: 'elements', events: [{ element, event }] } : event
      yield Buffer.from(`${JSON.stringify({ ...entry, number: at + 1 })}\n`)
    }
  }
  async function* log({ pathname, searchParams }: URL): AsyncGenerator<Uint8Array> {
    const { stream, from, attempt } = Object.fromEntries(searchParams)
    const start = steps.find(
      (step) =>
        typeof step !== 'function' &&
        step['attempt'] === Number(attempt) &&
        pathname.includes(`/job${step['element'] ? `_${step['element']}` : ''}/units/${step['unit']}/`),
    ) as { out: string; err?: string }
    const bytes = Buffer.from((stream === 'stdout' ? start.out : start.err) ?? '')
    for (let at = Number(from); at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES)
  }
  const context = contextFor(output, (url) => {
    if (url.pathname.endsWith('/events')) return events()
    return url.pathname.endsWith('/output') ? log(url) : Response.json({ id: 'job', description })
  })
  return (await watchJob(context, 'job', { label: false, isShared: false, signal, ...options })).readError?.code
}

function start(attempt: number, out: string, fields: object = {}): Step {
  return { type: 'unit-started', unit: 0, attempt, node: `node${attempt}`, out, ...fields }
}

function exit(attempt: number, fields: object = {}): Step {
  return { type: 'unit-exited', unit: 0, attempt, node: `node${attempt}`, exit: { kind: 'exited', code: 0 }, ...fields }
}

const ran = (attempt: number, out: string, fields?: object): Step[] => [
  start(attempt, out, fields),
  exit(attempt, fields),
]
const retried = (...outs: string[]): Step[] => outs.flatMap((out, at) => ran(at + 1, out))
const LOST: Step = { type: 'unit-lost', unit: 0, attempt: 1, node: 'node1' }
const COPIED = { type: 'checkpointed', snapshots: ['hash'], bytes: 1 }
const LONG = 'row\n'.repeat(10_000)

describe('a job that starts over', () => {
  test.each(['w', 'a'] as const)('replaces its earlier output in a file opened with %s', async (flag) => {
    const file = openFile(flag)
    writeSync(file.fd, 'before\n')
    const steps = [start(1, 'a long first try\n'), LOST, ...ran(2, 'second\n'), ...ran(3, 'last\n')]
    expect(await watch(outputTo(streamTo(file.fd)), steps)).toBeUndefined()
    writeSync(file.fd, 'after\n')
    expect(file.text()).toBe('before\nlast\nafter\n')
  })

  test('replaces its stderr too if that is the same file, but keeps the notes', async () => {
    const file = openFile()
    const steps = [
      ...ran(1, 'one\n', { err: 'oops\n' }),
      { type: 'retrying', attempt: 1, reason: 'why' },
      ...ran(2, 'two\n'),
    ]
    expect(await watch(outputTo(streamTo(file.fd), streamTo(file.fd)), steps)).toBeUndefined()
    expect(file.text()).toMatch(/^retrying after attempt 1: why\njob job starts over; .*\ntwo\n$/)
  })

  test.each([
    ['one\ntwo\n', 'one\nforeign\ntwo\n', undefined],
    ['other\n', 'one\nforeign\nother\n', 'OUTPUT_MIXED'],
  ])('erases nothing from a file that another program has written to: %j', async (out, text, code) => {
    const file = openFile('a')
    const steps = [...ran(1, 'one\n'), () => appendFileSync(file.path, 'foreign\n'), ...ran(2, out)]
    expect([await watch(outputTo(streamTo(file.fd)), steps), file.text()]).toEqual([code, text])
  })

  test.each([
    ['repeats it', ['a\nb', 'a\nb\nc\n'], 'a\nb\nc\n', undefined],
    ['needs two attempts to repeat it', ['a\nb\n', 'a\n', 'a\nb\nc\n'], 'a\nb\nc\n', undefined],
    ['repeats much', [LONG, `${LONG}end`], `${LONG}end`, undefined],
    ['had printed nothing', ['', 'b\n'], 'b\n', undefined],
    ['differs', ['a\n', 'b\n'], 'a\nb\n', 'OUTPUT_MIXED'],
    ['differs late', [`${LONG}a\n`, `${LONG}b\n`], `${LONG}a\n${LONG}b\n`, 'OUTPUT_MIXED'],
    ['prints less', ['a\nb\n', 'a\n'], 'a\nb\n', 'OUTPUT_MIXED'],
    ['prints nothing', ['a\n', ''], 'a\n', 'OUTPUT_MIXED'],
  ])('gives a pipe one output, or fails: it %s', async (_, outs, text, code) => {
    const pipe = openPipe()
    expect([await watch(outputTo(pipe.stream), retried(...outs)), pipe.text()]).toEqual([code, text])
  })

  test('shows every attempt on a terminal, in order', async () => {
    const pipe = openPipe()
    const code = await watch({ ...outputTo(pipe.stream), isDisplay: true }, retried('a\n', 'a\n', 'b\n'))
    expect([code, pipe.text()]).toEqual([undefined, 'a\na\nb\n'])
  })

  test('does not fail if stdout is /dev/null', async () => {
    const fd = openSync('/dev/null', 'w')
    onTestFinished(() => closeSync(fd))
    expect(await watch(outputTo(streamTo(fd)), retried('a\n', 'b\n'))).toBeUndefined()
  })

  test('prints only the last attempt for a reader that comes late', async () => {
    const pipe = openPipe()
    const code = await watch(outputTo(pipe.stream), retried('a\n', 'b\n'), { lastNumber: 3 })
    expect([code, pipe.text()]).toEqual([undefined, 'b\n'])
  })

  test('prints only the last attempt of an item', async () => {
    const pipe = openPipe()
    const steps = [...ran(1, 'a\n', { element: 1 }), ...ran(2, 'b\n', { element: 1 }), { type: 'ended', element: 1 }]
    const code = await watch(outputTo(pipe.stream), steps, { isShared: true, items: ['item'] })
    expect([code, pipe.text()]).toEqual([undefined, 'b\n'])
  })

  test.each(['unit', 'element'])('has each line of each %s once', (field) =>
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.nat(12), { minLength: 6, maxLength: 6 }),
        fc.record({ label: fc.boolean(), isFile: fc.boolean() }),
        async (lengths, { label, isFile }) => {
          const [file, pipe] = [openFile(), openPipe()]
          const whole = (index: number): string => `${index}a\n${index}bb\n${index}ccc\n`
          const steps = [1, 2, 3].flatMap((attempt) =>
            [1, 2].flatMap((index) => {
              const earlier = (isFile ? `x${attempt}\n` : '') + whole(index).slice(0, lengths[2 * attempt + index - 3])
              return ran(attempt, attempt === 3 ? whole(index) : earlier, { [field]: index })
            }),
          )
          const output = outputTo(isFile ? streamTo(file.fd) : pipe.stream)
          expect(await watch(output, steps, { label, isShared: true })).toBeUndefined()
          const lines = (isFile ? file : pipe)
            .text()
            .replaceAll(/^\[.*?\] /gm, '')
            .split('\n')
          expect(lines.sort()).toEqual((whole(1) + whole(2)).split('\n').sort())
        },
      ),
      { numRuns: 15 },
    ),
  )
})

describe('a job with saved files', () => {
  const resume = { resume: {} }
  const stopped = (first: string, second: string): Step[] => [...ran(1, first), COPIED, ...ran(2, second)]
  const checkpointed = (fields: object): Step[] => [
    start(1, '1\n'),
    { type: 'checkpointing', ...fields },
    { type: 'checkpointed', bytes: 1 },
    exit(1),
    ...ran(2, '2\n'),
  ]
  const unsaved = (node: string): Step[] => [
    ...ran(1, '1\n'),
    { type: 'checkpoint-failed' },
    ...ran(2, '2\n', { node }),
  ]
  const MIXED = 'OUTPUT_MIXED'

  test.each<[string, object, Step[], string, string?]>([
    ['continues', resume, stopped('1\n2\n', '3\n'), '1\n2\n3\n'],
    ['continues with its first line only', resume, stopped('head\n2\n', 'head\n'), 'head\n2\nhead\n'],
    ['ignores them', resume, stopped('1\n2\n', '1\n2\n3\n'), '1\n2\n3\n'],
    ['repeats its last lines', resume, stopped('1\n2\n3\n', '2\n3\n4\n'), '1\n2\n3\n2\n3\n4\n', MIXED],
    ['has lost the end of a line', resume, stopped('1\n2', '5\n'), '1\n25\n', MIXED],
    ['prints equal lines', resume, stopped('.\n.\n', '.\n.\n.\n'), '.\n'.repeat(5), MIXED],
    ['saved no data', resume, [...ran(1, '1\n'), { ...COPIED, bytes: 0 }, ...ran(2, '2\n')], '2\n'],
    ['goes back to an earlier copy', resume, [start(1, '1\n'), COPIED, LOST, ...ran(2, '2\n')], '1\n2\n', MIXED],
    ['has no copy, on another node', resume, unsaved('node2'), '2\n'],
    ['has no copy, on the same node', resume, unsaved('node1'), '1\n2\n', MIXED],
    ['is a script that has not asked for them', {}, stopped('1\n', '2\n'), '1\n2\n', MIXED],
    ['runs in place', { stage: { shared: {} } }, retried('1\n', '2\n'), '1\n2\n', MIXED],
    ['migrates', { checkpoint: {} }, checkpointed({ sequel: 'elsewhere' }), '1\n2\n'],
    ['ran on after its checkpoint', { checkpoint: {} }, checkpointed({}), '1\n2\n', MIXED],
    ['is the same process', { checkpoint: { tool: 'dmtcp' } }, stopped('..', '...'), '.....'],
  ])('keeps what it will not print again: it %s', async (_, description, steps, text, code) => {
    const file = openFile()
    expect([await watch(outputTo(streamTo(file.fd)), steps, { description }), file.text()]).toEqual([code, text])
  })

  test('fails for a reader that has missed a lost attempt', async () => {
    const steps = [start(1, '1\n'), COPIED, LOST, ...ran(2, '2\n')]
    expect(await watch(outputTo(openPipe().stream), steps, { description: resume, lastNumber: 5 })).toBe(MIXED)
  })
})

test("a service's copies are all printed", async () => {
  const file = openFile()
  const steps = [...ran(1, 'old\n'), { type: 'joining', slot: 0 }, ...ran(2, 'new\n')]
  expect([await watch(outputTo(streamTo(file.fd)), steps), file.text()]).toEqual([undefined, 'old\nnew\n'])
})

test.each([
  ['fails for a job', {}, 'OUTPUT_ROTATED'],
  ['succeeds for a service', { service: {} }, undefined],
])('logs prints the rest of output whose start is gone, and %s', async (_, description, code) => {
  const pipe = openPipe()
  const context = contextFor(outputTo(pipe.stream), ({ pathname, searchParams }) => {
    const units = [{ index: 0, state: 'exited', unitId: 'unit' }]
    if (!pathname.endsWith('/output')) return Response.json({ id: 'job', state: 'done', units, description })
    if (searchParams.get('stream') === 'stderr') return new Response('')
    if (searchParams.get('from') === '0') throw new RoostError('OUTPUT_ROTATED', 'gone', { data: { from: 6 } })
    return new Response('rest')
  })
  const error = await logs(context, 'job', {}).catch((thrown: RoostError) => thrown)
  expect([error?.code, pipe.text()]).toEqual([code, 'rest'])
})

test.each([false, true])('a tagged element that was lost gives one whole output (in order: %s)', async (isOrdered) => {
  const [pipe, long] = [openPipe(), 'x'.repeat(200_000)]
  const steps = [
    start(1, 'half\n', { element: 1 }),
    ...ran(1, `${long}\nlast`, { element: 2 }),
    { type: 'ended', element: 2 },
    { ...LOST, element: 1 },
    ...ran(2, 'whole\n', { element: 1 }),
    { type: 'ended', element: 1 },
  ]
  const options = {
    isShared: true,
    tagOf: (element?: number) => `item\t${element}`,
    order: isOrdered ? Uint32Array.of(1, 2) : undefined,
  }
  expect(await watch(outputTo(pipe.stream), steps, options)).toBeUndefined()
  const outputs = ['item 1\twhole\n', `item 2\t${long}\nitem 2\tlast\n`]
  expect(pipe.text()).toBe((isOrdered ? outputs : outputs.toReversed()).join(''))
})
