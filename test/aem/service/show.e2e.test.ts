import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import { events } from '../../../aem/commands/status/events.ts'
import { get } from '../../../aem/commands/results/get.ts'
import { list } from '../../../aem/commands/status/list.ts'
import { logs } from '../../../aem/commands/results/logs.ts'
import { show } from '../../../aem/commands/status/show.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { why } from '../../../aem/commands/status/why.ts'
import type { JobList } from '../../../aem/service/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { serveFile } from '../../support/web-server.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt, type MemberNode, type Terminal } from './grid.ts'

let nodes: MemberNode[]

beforeEach(async () => {
  const grid = new Grid()
  nodes = [await grid.add(0), await grid.add(1)]
})

async function submitted(terminal: Terminal, text: string): Promise<string> {
  const file = join(temporaryDirectory(), 'job.yaml')
  writeFileSync(file, text)
  await submit(terminal.context, file)
  return (terminal.documents.at(-1) as { id: string }).id
}

test('show lists every attempt and event with its time since submission', async () => {
  const terminal = terminalAt(nodes[0]!)
  const id = await submitted(terminal, 'run: exit 3\nlabels: { team: film }')
  await statusOf(wait(terminal.context, [id]))
  const far = terminalAt(nodes[1]!)
  await show(far.context, id)
  const shown = far.documents[0] as Record<string, any>
  expect(shown).toMatchObject({
    id,
    state: 'failed',
    names: { lb: 'Done', doneCode: 'FAILED', bes: 'Failed', drmaa2: 'FAILED' },
    attempts: [{ attempt: 1, outcome: 'placed', units: [{ unit: 0, end: 'exited with 3' }] }],
  })
  const types = shown['events'].map(({ type }: { type: string }) => type)
  expect(types.at(0)).toBe('submitted')
  expect(types.at(-1)).toBe('ended')
  expect(far.lines).toContain('labels      team=film')
  const timeline = far.rows.filter((row) => 'event' in row)
  expect(timeline.map(({ event }) => event)).toEqual(types)
  for (const { time } of timeline) expect(time).toMatch(/^\+\d+\.\d{3}s$/)
  expect(timeline.at(-1)!['detail']).toBe('failed, exit status 3: unit 0: exited with 3')
  expect(far.rows.filter((row) => 'attempt' in row)).toMatchObject([{ attempt: 1, detail: 'exited with 3' }])
})

test('workers download input URLs, and show reports a failed download', async () => {
  const { url, asked } = await serveFile((request, response) =>
    request.url === '/data.bin' ? response.end('some words') : response.writeHead(404).end(),
  )
  const terminal = terminalAt(nodes[0]!)
  const job = (from: string): string =>
    `run: cat there/data.bin\nnodes: 2\nstage: { from: { there/data.bin: "${from}" } }`
  await logs(terminal.context, await submitted(terminal, job(url)), { follow: true })
  expect(terminal.stdout()).toBe('some words\nsome words')
  expect(asked).toHaveLength(2)

  const id = await submitted(terminal, job(`${url}x?key=sesame`))
  await statusOf(wait(terminal.context, [id]))
  const outsider = terminalAt(nodes[1]!)
  await show(outsider.context, id)
  expect(outsider.documents[0]).toMatchObject({
    state: 'failed',
    reason: expect.stringContaining(`${url}x could not be fetched: the server answered 404`),
  })
  expect(JSON.stringify((outsider.documents[0] as Record<string, unknown>)['events'])).not.toContain('sesame')
})

test('a retried job keeps separate output per attempt, and following it on a terminal prints both', async () => {
  const terminal = terminalAt(nodes[0]!)
  const script = 'echo attempt $ROOST_ATTEMPT | tee out.txt; [ $ROOST_ATTEMPT = 2 ]'
  const id = await submitted(terminal, `run: '${script}'\nretry: { exit: 1 }\nstage: { out: [out.txt] }`)
  const follower = terminalAt(nodes[1]!)
  await logs({ ...follower.context, output: { ...follower.context.output, isDisplay: true } }, id, { follow: true })
  expect(follower.stdout()).toBe('attempt 1\nattempt 2\n')
  for (const [attempt, text] of [
    [1, 'attempt 1\n'],
    [undefined, 'attempt 2\n'],
  ] as const) {
    const far = terminalAt(nodes[1]!)
    const which = attempt === undefined ? {} : { attempt }
    await logs(far.context, id, which)
    expect(far.stdout()).toBe(text)
    const directory = temporaryDirectory()
    await get(far.context, id, [], { to: directory, ...which })
    expect(readFileSync(join(directory, 'out.txt'), 'utf8')).toBe(text)
  }
  await show(terminal.context, id)
  const row = { attempt: 1, detail: 'failed and retried: exited with 1' }
  expect(terminal.rows.filter((one) => 'attempt' in one)).toMatchObject([row, { attempt: 2, detail: 'exited with 0' }])
  await expect(logs(terminal.context, id, { attempt: 7 })).rejects.toMatchObject({ code: 'UNIT_NOT_FOUND' })
})

test('show --watch prints new events and exits when the job ends', async () => {
  const terminal = terminalAt(nodes[0]!)
  await submitted(terminal, 'run: sleep 0.5')
  await show(terminal.context, '@last', { watch: true })
  const eventLines = terminal.lines.filter((line) => /^\s*\+/.test(line))
  expect(eventLines[0]).toMatch(/\+0\.000s {2}submitted/)
  expect(eventLines.at(-1)).toMatch(/ended +done, exit status 0/)
})

test('show --watch --json prints the job on every change and exits when it ends', async () => {
  const terminal = terminalAt(nodes[0]!)
  await submitted(terminal, 'run: sleep 0.5')
  const context: CommandContext = { ...terminal.context, output: { ...terminal.context.output, json: true } }
  await show(context, '@last', { watch: true })
  const numbers = (terminal.records as { lastNumber: number }[]).map(({ lastNumber }) => lastNumber)
  expect(numbers).toEqual([...new Set(numbers)])
  expect(terminal.records.at(-1)).toMatchObject({ state: 'done' })
})

describe('ps', () => {
  const idsOf = (terminal: Terminal): string[] => (terminal.documents.at(-1) as JobList).jobs.map(({ id }) => id)

  test('filters by label, state and time from any node', async () => {
    const terminal = terminalAt(nodes[0]!)
    const film = await submitted(terminal, 'run: "true"\nlabels: { team: "film, noir" }')
    const radio = await submitted(terminal, 'run: "true"\nlabels: { team: radio }\nwhere: "false"')
    await statusOf(wait(terminal.context, [film]))
    const far = terminalAt(nodes[1]!)
    await list(far.context, { all: true, label: ['team=film, noir'] })
    expect(idsOf(far)).toEqual([film])
    await list(far.context, { state: 'done,failed' })
    expect(idsOf(far)).toEqual([film])
    await list(far.context, { state: 'submitted,queued' })
    expect(idsOf(far)).toEqual([radio])
    await list(far.context, { all: true, since: '1h' })
    expect(idsOf(far).toSorted()).toEqual([film, radio].toSorted())
    await list(far.context, { all: true, since: '2100-01-01' })
    expect(idsOf(far)).toEqual([])
  })

  test('--watch prints changes until ctrl-c', async () => {
    const terminal = terminalAt(nodes[0]!)
    const id = await submitted(terminal, 'run: "true"\nwhere: "false"')
    const { context } = terminal
    const asked = {
      ...context,
      fetch: ((input, init) => (
        context.signal.throwIfAborted(),
        context.fetch(input, init)
      )) as CommandContext['fetch'],
    }
    const watching = list(asked, { watch: true })
    await expect.poll(() => terminal.rows.length, { timeout: 20_000 }).toBeGreaterThan(0)
    await cancel(context, [id], {})
    await expect.poll(() => terminal.lines.join(), { timeout: 20_000 }).toContain('is no longer listed')
    terminal.interrupt()
    await expect(watching).rejects.toThrow()
  })
})

describe('@last and id prefixes are accepted', () => {
  const commands: [string, (context: CommandContext, name: string) => Promise<unknown>][] = [
    ['show', (context, name) => show(context, name)],
    ['why', (context, name) => why(context, name, {})],
    ['logs', (context, name) => logs(context, name, {})],
    ['events', (context, name) => events(context, name, { from: 1 })],
    ['wait', (context, name) => wait(context, [name])],
    ['get', (context, name) => get(context, name, [], { to: temporaryDirectory() })],
    ['cancel', (context, name) => cancel(context, [name], {})],
  ]
  let terminal: Terminal
  let id: string

  beforeEach(async () => {
    terminal = terminalAt(nodes[0]!)
    id = await submitted(terminal, 'run: "true"')
    await statusOf(wait(terminal.context, [id]))
  })

  test.each(commands)('by %s', async (_word, command) => {
    for (const name of ['@last', id.slice(0, 8), id.slice(0, 8).toUpperCase(), id])
      expect(await statusOf(command(terminal.context, name) as Promise<void>)).toBe(0)
  })
})
