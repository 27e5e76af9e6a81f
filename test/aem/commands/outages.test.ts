import { text } from 'node:stream/consumers'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { resumingReads } from '../../../aem/commands/results/resumed-files.ts'
import { watchJob } from '../../../aem/commands/results/watch.ts'
import { encodeFiles, whyUnreadable } from '../../../aem/data/results/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

/** Outages of up to hours, on a virtual clock. test/thresholds has real ones. */

beforeEach(() => {
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  vi.spyOn(process, 'uptime').mockImplementation(() => Date.now() / 1_000)
})
afterEach(() => void vi.useRealTimers().restoreAllMocks())

const { signal } = new AbortController()
const reach = (seconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, Math.max(0, seconds * 1_000 - Date.now())))

async function settle<Result>(work: Promise<Result>): Promise<Result> {
  const state = { isSettled: false }
  void Promise.allSettled([work]).then(() => (state.isSettled = true))
  while (!state.isSettled) await vi.advanceTimersToNextTimerAsync()
  return work
}

describe('followed output', () => {
  type Event = readonly [seconds: number, type: string, fields?: object]
  type Log = (from: number, unit: number) => AsyncIterable<string>

  async function watch(
    events: readonly Event[],
    log: Log,
    isShared = false,
  ): Promise<{ text: string; code?: string; notes: string[] }> {
    const printed = { text: '', notes: [] as string[] }
    const unit = { unit: 0, attempt: 1, node: 'worker', reason: '', exit: { kind: 'exited', code: 0 } }
    const context = {
      signal,
      node: () => Promise.reject(new RoostError('NOT_MEMBER', 'nothing is signed here')),
      sign() {},
      output: {
        progress: (text: string) => printed.notes.push(text),
        write: (_: string, bytes: Buffer) => (printed.text += String(bytes)),
      },
      async *fetch(url: string) {
        const unitIndex = Number(/units\/(\d+)/.exec(url)?.[1])
        const { stream, from } = Object.fromEntries(new URL(url).searchParams)
        if (stream === 'stdout') for await (const text of log(Number(from), unitIndex)) yield Buffer.from(text)
        if (stream) return
        for (const [at, [seconds, type, fields]] of events.entries()) {
          await reach(seconds)
          const event = { number: at + 1, type, reason: '', ...(type.startsWith('unit') && unit), ...fields }
          yield Buffer.from(`${JSON.stringify(event)}\n`)
        }
      },
    } as unknown as CommandContext
    const { readError } = await settle(watchJob(context, 'job', { label: false, isShared, signal }))
    return { ...printed, ...(readError && { code: readError.code }) }
  }

  const endingAt = (seconds: number, ...between: Event[]): Event[] => [
    [0, 'unit-started'],
    ...between,
    [seconds, 'unit-exited'],
    [seconds, 'ended'],
  ]
  const awayUntil = (seconds: number): Log =>
    async function* (from) {
      if (Date.now() >= seconds * 1_000) return yield 'first last'.slice(from)
      if (from === 0) yield 'first'
      throw new RoostError('PEER_UNREACHABLE', 'the worker is away')
    }

  test.each([1, 42, 900])('continues after an outage of %i s, during which the job ends', async (seconds) => {
    const { text, code } = await watch(endingAt(seconds), awayUntil(seconds + 10))
    expect([text, code]).toEqual(['first last', undefined])
  })

  test('is reported as incomplete if the worker stays away', async () => {
    expect(await watch(endingAt(5), awayUntil(Infinity))).toMatchObject({ text: 'first', code: 'PEER_UNREACHABLE' })
  })

  test.each([
    [550, undefined],
    [650, 'PEER_UNREACHABLE'],
  ])('of an exited unit is awaited for ten minutes while its job runs: %i s', async (seconds, code) => {
    const events: Event[] = [
      [0, 'unit-exited'],
      [700, 'ended'],
    ]
    expect((await watch(events, awayUntil(seconds))).code).toBe(code)
  })

  test('is reported as incomplete if rotation overtakes the reader', async () => {
    const rotated: Log = async function* (from) {
      if (from < 6) throw new RoostError('OUTPUT_ROTATED', 'gone', { data: { from: 6 } })
      yield 'last'
    }
    expect(await watch(endingAt(5), rotated)).toMatchObject({ text: 'last', code: 'OUTPUT_ROTATED' })
  })

  test('is not repeated if a unit is lost and found while its bytes are on their way', async () => {
    const slow: Log = async function* (from) {
      await reach(10)
      yield 'first last'.slice(from)
    }
    expect((await watch(endingAt(20, [1, 'unit-lost'], [2, 'unit-found']), slow)).text).toBe('first last')
  })

  test.each([
    ['found again', [[8, 'unit-found']] as Event[], 'other\nfirst last\n'],
    ['lost for good', [], 'other\nfirst'],
  ])('keeps the line of a unit whole that is %s while another prints', async (_, found, expected) => {
    const log: Log = async function* (from, unit) {
      if (unit === 1) return yield 'other\n'
      if (from > 0) return yield ' last\n'
      yield 'first'
      await reach(2)
      throw new RoostError('PEER_UNREACHABLE', 'the worker is away')
    }
    const events: Event[] = [
      [0, 'unit-started'],
      [1, 'unit-lost'],
      [4, 'unit-exited', { unit: 1 }],
      ...found,
      [20, 'ended'],
    ]
    expect((await watch(events, log, true)).text).toBe(expected)
  })
})

describe('a download', () => {
  /** Reads files over connections that break after so many bytes. Returns each file's text, or why it failed. */
  async function download(
    textsAt: (request: number) => string[],
    breakAt: (request: number) => number,
  ): Promise<string[]> {
    let requestsCount = 0
    const context = { signal, output: { progress() {} } } as unknown as CommandContext
    const read = resumingReads(context, async function* ({ files }) {
      const [texts, bytes] = [textsAt(requestsCount), breakAt(requestsCount++)]
      const frames = encodeFiles(files, async function* ({ name }) {
        for (const letter of texts[Number(name)]!) yield Buffer.from(letter)
      })
      yield Buffer.concat(await Array.fromAsync(frames)).subarray(0, bytes)
    })
    const files = textsAt(0).map(({ length }, at) => ({ unitId: 'unit', name: String(at), bytes: length }))
    const reader = read({ node: 'worker', replica: 'worker', files })
    const received: string[] = []
    for (const { bytes } of files) {
      const reading = text(reader.file(bytes)).catch((thrown) => whyUnreadable(thrown) ?? Promise.reject(thrown))
      received.push(await settle(reading))
    }
    return received
  }

  test('delivers each byte once, wherever its connections break', () =>
    fc.assert(
      fc.asyncProperty(fc.array(fc.string()), fc.array(fc.nat(100)), async (texts, breaks) => {
        expect(
          await download(
            () => texts,
            (request) => breaks[request] ?? Infinity,
          ),
        ).toEqual(texts)
      }),
      { numRuns: 30 },
    ))

  test('does not join two versions of a file', async () => {
    const received = await download(
      (request) => [request ? 'new' : 'old', 'next'],
      (request) => (request ? Infinity : 12),
    )
    expect(received).toEqual(['the file changed while it was being read', 'next'])
  })

  test('fails after two minutes without its node', async () => {
    await expect(
      download(
        () => ['text'],
        () => 0,
      ),
    ).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
    expect(Math.round(Date.now() / 60_000)).toBe(2)
  })
})
