import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { findStream, socketFetch, type FindEvent } from '../../../node/client/index.ts'
import { SOCKET_NAME } from '../../../node/data/index.ts'
import { startGrid, stopGrid, type DevDaemon, type DevGrid, type DevTools } from '../../../node/dev/index.ts'
import type { Fetch } from '../../../overlay/contract/index.ts'
import { ENTRY } from '../../support/entry.ts'
import { until } from '../../support/machine.ts'

/** Tests searches end to end on loopback daemons. Unresponsive nodes are paused with SIGSTOP. */

const DAEMON_COUNT = 14

let home: string
let grid: DevGrid
let tools: DevTools
beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'roost-find-test-'))
  const signal = new AbortController().signal
  tools = { entry: ENTRY, env: { PATH: process.env['PATH'], HOME: home }, signal, progress: () => {} }
  grid = await startGrid(join(home, 'dev'), DAEMON_COUNT, tools)
  await settled()
})
let cancelledBefore: number
beforeEach(async () => {
  cancelledBefore = await metric('cancelled_live_calls')
})
afterEach(() => wakeAll())
afterAll(async () => {
  await stopGrid(join(home, 'dev'), tools).catch(() => {})
  rmSync(home, { recursive: true, force: true })
})

const daemon = (number: number): DevDaemon => grid.daemons[number - 1]!

function fetchOf({ dataDir }: DevDaemon): Fetch {
  const signal = new AbortController().signal
  return socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: '' })
}

async function ask(asked: DevDaemon, path: string): Promise<any> {
  return (await fetchOf(asked)(path)).json()
}

/** Waits until every daemon sees all others as alive. */
async function settled(): Promise<void> {
  for (const asked of grid.daemons)
    await until(
      `${asked.name} knows all`,
      async () => (await ask(asked, '/status')).nodes.alive === DAEMON_COUNT,
      60_000,
    )
}

/** Pauses these daemons, as if their machines had hung. */
function hang(numbers: readonly number[]): void {
  for (const number of numbers) process.kill(daemon(number).process.pid, 'SIGSTOP')
}

async function wakeAll(): Promise<void> {
  for (const { process: running } of grid?.daemons ?? []) process.kill(running.pid, 'SIGCONT')
  await settled()
}

const from = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i)
const namesOf = (numbers: readonly number[]): string[] => numbers.map((number) => daemon(number).name).sort()
const nodeNames = (events: readonly FindEvent[]): string[] =>
  events.flatMap((line) => (line.type === 'node' ? [line.name] : [])).sort()

/** Runs a search over the socket and records when each line arrived, in milliseconds from the start. */
async function searched(
  query: Parameters<typeof findStream>[1],
): Promise<{ events: FindEvent[]; atMs: number[]; end: Extract<FindEvent, { type: 'end' }> }> {
  const startedMs = performance.now()
  const events: FindEvent[] = []
  const atMs: number[] = []
  for await (const line of findStream(fetchOf(daemon(1)), query)) {
    events.push(line)
    atMs.push(performance.now() - startedMs)
  }
  return { events, atMs, end: events.at(-1) as Extract<FindEvent, { type: 'end' }> }
}

/** A running CLI process that talks to daemon 1. */
class Running {
  readonly child: ChildProcess
  readonly ended: Promise<number | null>
  stdout = ''
  stderr = ''
  /** The times of the first output and of the exit, in milliseconds. */
  firstMs: number | undefined
  endMs = 0

  constructor(...args: string[]) {
    const env = { PATH: process.env['PATH'], HOME: home, ROOST_DATA: daemon(1).dataDir }
    this.child = spawn(process.execPath, [ENTRY, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    this.child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.firstMs ??= performance.now()
      this.stdout += text
    })
    this.child.stderr!.setEncoding('utf8').on('data', (text: string) => (this.stderr += text))
    this.ended = new Promise((resolve) =>
      this.child.once('close', (status) => {
        this.endMs = performance.now()
        resolve(status)
      }),
    )
  }

  /** Returns the node names in the table's rows. */
  get names(): string[] {
    return [...this.stdout.matchAll(/^\S+ +(dev-\d+) /gm)].map(([, name]) => name!).sort()
  }
}

/**
 * Counts search calls only. A daemon also makes other calls, such as reading the directory a minute after it starts.
 */
const openCallCount = (): Promise<number> => metric('open_live_calls_count')

async function metric(name: string): Promise<number> {
  const text = await (await fetchOf(daemon(1))('/metrics')).text()
  return Number(new RegExp(`^roost_net_grid_${name} (\\d+)$`, 'm').exec(text)?.[1] ?? 0)
}

/** Checks that the search's open calls were cancelled instead of being left to time out. */
async function expectCallsCancelled(): Promise<void> {
  await until('no call is open', async () => (await openCallCount()) === 0)
  expect(await metric('cancelled_live_calls')).toBeGreaterThan(cancelledBefore)
}

/**
 * Returns a data directory whose socket forwards to daemon 1, and stops the given daemons when a command connects to
 * it. If they were stopped earlier, they could be declared dead while the command was still starting.
 */
async function hangOnConnect(numbers: readonly number[]): Promise<string> {
  const dir = mkdtempSync(join(home, 'proxy-'))
  const server = createServer((client) => {
    hang(numbers)
    pipeline(client, connect(join(daemon(1).dataDir, SOCKET_NAME)), client, () => {})
  })
  onTestFinished(() => void server.close())
  await once(server.listen(join(dir, SOCKET_NAME)), 'listening')
  return dir
}

describe('a search over the socket', () => {
  test('streams each node as it responds, followed by a summary', async () => {
    hang(from(7, 14))
    const { events, atMs, end } = await searched({ where: 'Cores >= 1', count: 14, timeoutMs: 20_000 })
    expect(nodeNames(events)).toEqual(namesOf(from(1, 6)))
    expect(atMs.at(-1)! - atMs[0]!).toBeGreaterThan(400)
    expect(end.rejected).toEqual({ static: 0, dynamic: 0, silent: 8 })
    expect(end.explanation).toMatchObject({ reason: 'nobody-left', confirmedCount: 6, silentCount: 8 })
  })

  test('meets its deadline despite unresponsive nodes', async () => {
    hang(from(2, 14))
    // Otherwise, on a fast machine, it gives up on stragglers just before the deadline.
    const { end, atMs } = await searched({ where: 'true', count: 14, timeoutMs: 700, isPatient: true })
    expect(end.explanation).toMatchObject({ reason: 'deadline', complete: false, confirmedCount: 1, silentCount: 13 })
    expect(end.explanation.elapsedMs).toBeGreaterThanOrEqual(700)
    expect(atMs.at(-1)!).toBeGreaterThanOrEqual(700)
  })

  test('finds a node by its name', async () => {
    const { events } = await searched({ where: 'Name == "dev-7"', count: 14, timeoutMs: 20_000 })
    expect(nodeNames(events)).toEqual(['dev-7'])
  })

  test('replaces unresponsive nodes if there are enough others', async () => {
    hang(from(8, 14))
    const { events, end } = await searched({ where: 'true', count: 7, timeoutMs: 20_000 })
    expect(nodeNames(events)).toEqual(namesOf(from(1, 7)))
    expect(end.explanation.reason).toBe('enough')
  })

  test.each([
    ['lines', 'application/x-ndjson'],
    ['one document', 'application/json'],
  ])('for %s is cancelled in the daemon when the client disconnects', async (_, accept) => {
    hang(from(4, 14))
    const gone = new AbortController()
    const search = fetchOf(daemon(1))('/find', {
      method: 'POST',
      headers: { 'content-type': 'application/json', accept },
      body: JSON.stringify({ where: 'true', count: 4, timeoutMs: 60_000 }),
      signal: gone.signal,
    }).then((response) => response.text())
    await until('a query is pending', async () => (await openCallCount()) > 0)
    gone.abort()
    await expect(search).rejects.toMatchObject({ code: 'CANCELLED' })
    await expectCallsCancelled()
    for (let look = 0; look < 10; look++) {
      await sleep(50)
      expect(await openCallCount()).toBe(0)
    }
  })

  test('is cancelled when the reader stops reading', async () => {
    hang(from(4, 14))
    for await (const line of findStream(fetchOf(daemon(1)), { where: 'true', count: 14, timeoutMs: 60_000 }))
      if (line.type === 'node') break
    await expectCallsCancelled()
  })

  test('returns ranked results best first, after querying all nodes', async () => {
    const { events, end } = await searched({ where: 'true', rank: 'size(Name)', count: 5, timeoutMs: 20_000 })
    const ranks = events.flatMap((line) => (line.type === 'node' ? [line.rank] : []))
    expect(ranks.length).toBe(5)
    expect(ranks).toEqual(ranks.toSorted((one, other) => other - one))
    expect(end.explanation).toMatchObject({ askedCount: DAEMON_COUNT, confirmedCount: DAEMON_COUNT })
  })

  test('rejects an invalid query before the first line', async () => {
    await expect(searched({ where: 'Cores >=' })).rejects.toMatchObject({ code: 'EXPRESSION_MALFORMED' })
    await expect(searched({ where: 'true', count: 0 })).rejects.toMatchObject({ code: 'USAGE' })
  })
})

describe('a label', () => {
  test('is found soon after it is set on another node, and not after it is removed', async () => {
    const put = async (set: object, remove: readonly string[]): Promise<void> => {
      const headers = { 'content-type': 'application/json' }
      await fetchOf(daemon(11))('/labels', { method: 'PUT', headers, body: JSON.stringify({ set, remove }) })
    }
    const painted = async (): Promise<string[]> => nodeNames((await searched({ where: 'colour == "teal"' })).events)
    expect(await painted()).toEqual([])
    await put({ colour: 'teal' }, [])
    await until('the label is found', async () => (await painted()).join() === 'dev-11')
    await put({}, ['colour'])
    await until('it is found no longer', async () => (await painted()).length === 0)
  })
})

describe('the command', () => {
  test('shows the first nodes while others are still being asked', async () => {
    const data = await hangOnConnect(from(7, 14))
    const find = new Running('--data', data, 'find', 'Cores >= 1', '-n', '14', '--timeout', '20s')
    expect(await find.ended).toBe(0)
    expect(find.names).toEqual(namesOf(from(1, 6)))
    expect(find.endMs - find.firstMs!).toBeGreaterThan(500)
    expect(find.stderr).toContain('6 found')
    expect(find.stderr).toMatch(/8 did not answer \(dev-\d+, .* 3 more\)/)
  })

  test('prints one line per node with --json --stream, and one document with --json', async () => {
    const lines = new Running('find', 'true', '-n', '30', '--json', '--stream')
    const whole = new Running('find', 'true', '-n', '30', '--json')
    expect([await lines.ended, await whole.ended]).toEqual([0, 0])
    const events = lines.stdout
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as FindEvent)
    expect(nodeNames(events)).toEqual(namesOf(from(1, 14)))
    expect(events.at(-1)).toMatchObject({ type: 'end', explanation: { complete: true, reason: 'nobody-left' } })
    const document = JSON.parse(whole.stdout)
    expect(document).toMatchObject({ rejected: { silent: 0 }, explanation: { confirmedCount: DAEMON_COUNT } })
    expect(document.nodes.length).toBe(DAEMON_COUNT)
  })

  test('shows the scope, queried nodes and stop reason with --explain', async () => {
    const find = new Running('find', 'Cores >= 1 && Os == "LINUX"', '-n', '30', '--explain')
    expect(await find.ended).toBe(0)
    const output = Object.fromEntries(find.stdout.split('\n').map((line) => [line.slice(0, 10).trim(), line.slice(10)]))
    expect(output['plan']).toBe('Cores >= 1, Os = "linux"')
    expect(output['grouping']).toContain('partitioned by id')
    expect(output['cells']).toMatch(/^1\b/)
    expect(output['contacts']).toMatch(/^0\b/)
    expect(output['examined']).toContain('14 nodes')
    expect(output['asked']).toContain('14 confirmed')
    expect(output['ended']).toContain('every node that may match was asked')
  })

  test('cancels the search on ctrl-c and keeps its output', async () => {
    const data = await hangOnConnect(from(7, 14))
    const find = new Running('--data', data, 'find', 'true', '-n', '14', '--timeout', '60s')
    await until('nodes are shown', () => find.names.length === 6)
    find.child.kill('SIGINT')
    expect(await find.ended).toBe(130)
    expect(find.names).toEqual(namesOf(from(1, 6)))
    await expectCallsCancelled()
  })
})
