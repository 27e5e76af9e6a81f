import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { recordToJson } from '../../../aem/accounting/json.ts'
import type { UsageRecord } from '../../../aem/protocol/index.ts'
import { UsageSync, type Kept } from '../../../aem/service/usage-sync.ts'
import { openDatabase, UsageLedger } from '../../../aem/store/index.ts'
import { ADA, JOB, NODE, usageRecordOf } from '../accounting/records.ts'
import { quiet, temporaryDirectory } from '../execution/fixture.ts'

const ended = (index: number, changes: Partial<UsageRecord> = {}): UsageRecord =>
  usageRecordOf({ unitId: `${JOB}.1.${index}`, endedAtMs: 1_000 * index, ...changes })

test('a new replica fetches earlier usage records once from each of the other replicas', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database)
  // A periodic look would make the test's own return early.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const unsigned = new Uint8Array(64)
  const had: Record<string, UsageRecord[]> = {
    home: Array.from({ length: 200 }, (_, index) => ended(index)),
    other: [ended(7), ended(300), ended(301, { home: ADA }), ended(302, { signature: unsigned })],
  }
  const asked: string[] = []
  let breaksAt: number | undefined = 150
  const ask = async (node: string, path: string): Promise<Response> => {
    const fromMs = Number(new URL(path, 'http://roost').searchParams.get('fromMs'))
    asked.push(`${node} ${fromMs}`)
    const records = had[node]!.filter((record) => record.endedAtMs >= fromMs)
    const end = node === 'home' ? breaksAt : undefined
    return new Response(
      ReadableStream.from(
        (async function* () {
          for (const record of records.slice(0, end)) yield new TextEncoder().encode(`${recordToJson(record)}\n`)
          if (end !== undefined) throw new Error('the connection broke')
        })(),
      ),
    )
  }
  const runtime = { nowMs: 0, wallMs: 30 * 86_400_000 }
  const kept: Kept[] = [{ home: NODE, holders: ['home', 'other', 'self'] }]
  const past = new UsageSync({
    self: 'self',
    ledger,
    controllers: { ask },
    crypto: { verify: (_signer, _context, _body, signature) => signature[0] === 7 },
    runtime,
    log: quiet,
    kept: () => kept,
  })
  onTestFinished(() => past.stop())
  await past.look()
  breaksAt = undefined
  await past.look()
  await past.look()
  // The retry resumes at the last stored record and skips nodes that have sent everything.
  expect(asked).toEqual(['home 0', 'other 0', 'home 127000'])
  const found: string[] = []
  for await (const { unitId } of ledger.read({ fromMs: 0, untilMs: Infinity })) found.push(unitId)
  expect(found).toEqual([...Array(200).keys(), 300].map((index) => `${JOB}.1.${index}`))

  runtime.wallMs += 3_600_000
  await past.look()
  expect(asked.slice(3)).toEqual(['home', 'other'].map((node) => `${node} ${23 * 86_400_000}`))
})

test('a new replica syncs immediately and waits before retrying a failure', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const runtime = { nowMs: 0, wallMs: 0 }
  const kept: Kept[] = []
  const past = new UsageSync({
    self: 'self',
    ledger: await UsageLedger.open(database),
    controllers: { ask: () => Promise.reject(new Error('unreachable')) },
    crypto: { verify: () => true },
    runtime,
    log: quiet,
    kept: () => kept,
  })
  onTestFinished(() => past.stop())
  const look = vi.spyOn(past, 'look')
  const lookedAtS: number[] = []
  for (let second = 1; second <= 40; second++) {
    if (second === 5) kept.push({ home: NODE, holders: ['home', 'self'] })
    runtime.nowMs += 1_000
    await vi.advanceTimersByTimeAsync(1_000)
    if (look.mock.calls.length > lookedAtS.length) lookedAtS.push(second)
    await look.mock.results.at(-1)?.value
    await vi.advanceTimersByTimeAsync(0)
  }
  expect(lookedAtS).toEqual([1, 5, 35])
})
