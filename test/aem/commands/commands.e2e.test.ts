import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import { plugin } from '../../../aem/index.ts'
import { jobEvents, unitOutput } from '../../../aem/client/job-api.ts'
import { after } from '../../../aem/client/format.ts'
import { OutputWriter } from '../../../aem/commands/results/output-writer.ts'
import { descriptionFrom } from '../../../aem/commands/launch/run.ts'
import { readDescription } from '../../../aem/protocol/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { peerIdOf, terminalAt, type Terminal } from '../service/grid.ts'

/** Fakes a daemon that returns these responses in order, and records the requested paths. */
function scripted(...answers: (() => Response)[]): { asked: string[]; terminal: Terminal } {
  const asked: string[] = []
  const terminal = terminalAt({
    fetch: async (input) => {
      if (String(input).endsWith('/status')) return Response.json({ id: peerIdOf(0) })
      asked.push(String(input).replace('http://roost/aem', ''))
      const answer = answers.shift()
      if (!answer) throw new RoostError('DAEMON_UNREACHABLE', 'no more answers')
      return answer()
    },
  })
  return { asked, terminal }
}

/** Builds a response that streams these strings and then ends or fails. */
function body(texts: readonly string[], { breaks = false } = {}): Response {
  const parts = texts.map((text) => new TextEncoder().encode(text))
  return new Response(
    new ReadableStream<Uint8Array>({
      pull(controller) {
        const part = parts.shift()
        if (part) controller.enqueue(part)
        else if (breaks) controller.error(new RoostError('CONNECTION_LOST', 'broken', { certain: false }))
        else controller.close()
      },
    }),
  )
}

async function parse(terminal: Terminal, ...args: string[]): Promise<void> {
  const program = new Command('roost').exitOverride().configureOutput({ writeErr: () => {}, outputError: () => {} })
  ;(await plugin.commands!.load()).register(program, terminal.context)
  await program.parseAsync(args, { from: 'user' })
}

describe('a command line', () => {
  test.each([
    ['run'],
    ['run', '--nodes'],
    ['run', '--no-such-option', '--', 'true'],
    ['submit'],
    ['show'],
    ['show', 'a', 'b'],
    ['wait'],
  ])('%j %j %j %j is refused by the parser', async (...args) => {
    await expect(parse(scripted().terminal, ...args.filter((arg) => arg !== undefined))).rejects.toMatchObject({
      code: expect.stringContaining('commander.'),
    })
  })

  test.each([
    [['cancel'], 'USAGE'],
    [['get'], 'USAGE'],
    [['get', 'abc', '--unfetched'], 'USAGE'],
    [['run', '--nodes', 'many', '--', 'true'], 'USAGE'],
    [['run', '--env', 'NOVALUE', '--', 'true'], 'USAGE'],
    [['run', '--where', 'Cores >=', '--', 'true'], 'EXPRESSION_MALFORMED'],
    [['run', '--time', 'soon', '--', 'true'], 'JOB_MALFORMED'],
    [['run', '--in', '/no/such/file', '--', 'true'], 'FILE_UNREADABLE'],
    [['run', '--in', '/', '--', 'true'], 'JOB_MALFORMED'],
    [['submit', '/no/such/file'], 'FILE_UNREADABLE'],
    [['submit', '/'], 'FILE_UNREADABLE'],
    [['ps', '--state', 'asleep'], 'USAGE'],
    [['ps', '--state', 'queued,asleep'], 'USAGE'],
    [['ps', '--label', 'team'], 'USAGE'],
    [['ps', '--label', '=x'], 'USAGE'],
    [['ps', '--since', 'yesterday'], 'USAGE'],
    [['ps', '--since', '12'], 'USAGE'],
    [['ps', '--since', '2026-13-45'], 'USAGE'],
    [['why', './no/such/file'], 'FILE_UNREADABLE'],
    [['events', '--from', '0', 'job'], 'USAGE'],
    [['events', '--from', 'x', 'job'], 'USAGE'],
    [['logs', '--unit', 'x', 'job'], 'USAGE'],
    [['get', '--unit', '-1', 'job'], 'USAGE'],
    [['restart', 'job', '--from', 'the-first'], 'USAGE'],
    [['show', '@last'], 'JOB_NOT_FOUND'],
  ] as const)('%j fails with %s before any request is sent', async (args, code) => {
    const { asked, terminal } = scripted()
    await expect(parse(terminal, ...args)).rejects.toMatchObject({ code })
    expect(asked).toEqual([])
  })

  test('registers every declared command with its summary', async () => {
    const program = new Command('roost')
    ;(await plugin.commands!.load()).register(program, scripted().terminal.context)
    expect(
      program.commands.map((command) => [command.name(), command.description().split(':')[0]!.split(';')[0]]),
    ).toEqual(Object.entries(plugin.commands!.words).map(([word, line]) => [word, line.split(':')[0]!.split(';')[0]]))
  })

  test.each(['show', 'why', 'logs', 'events', 'wait', 'cancel', 'get'])('%s refuses an empty id', async (word) => {
    const { asked, terminal } = scripted()
    await expect(parse(terminal, word, '')).rejects.toMatchObject({ code: 'USAGE' })
    expect(asked).toEqual([])
  })

  test('a job file that is not text is refused', async () => {
    const file = join(temporaryDirectory(), 'job.yaml')
    writeFileSync(file, Uint8Array.of(0x72, 0x75, 0x6e, 0xff, 0xfe))
    await expect(parse(scripted().terminal, 'submit', file)).rejects.toMatchObject({ code: 'JOB_MALFORMED' })
  })
})

test('ps encodes its filters as query parameters', async () => {
  const { asked, terminal } = scripted(() => Response.json({ jobs: [], unreached: [], isWhole: true }))
  await parse(
    terminal,
    'ps',
    '--state',
    'queued, held',
    '--label',
    'team=a,b',
    '--label',
    'take=7',
    '--since',
    '2026-11-22',
  )
  const query = new URLSearchParams(asked[0]!.split('?')[1])
  expect(Object.fromEntries(query)).toEqual({
    reserved: 'false',
    estimates: 'true',
    placedOn: 'true',
    stale: 'true',
    state: 'queued,held',
    label: 'team=a%2Cb,take=7',
    sinceMs: String(Date.parse('2026-11-22')),
  })
})

describe('time since the first event', () => {
  test.each([
    [0, '+0.000s'],
    [-5, '+0.000s'],
    [59_999, '+59.999s'],
    [65_000, '+1m05s'],
    [3_599_999, '+59m59s'],
    [7_380_000, '+2h03m'],
    [277_200_000, '+3d05h'],
  ])('%i ms is %s', (lengthMs, text) => {
    expect(after(lengthMs)).toBe(text)
  })
})

describe('run builds a description', () => {
  const options = { in: [], out: [], env: [] }

  test('from a program and its arguments', () => {
    expect(readDescription(descriptionFrom(['wc', '-l', 'a b'], options)).run).toEqual(['wc', '-l', 'a b'])
  })

  test('from a single argument as a shell command', () => {
    expect(readDescription(descriptionFrom(['date | wc'], options)).run).toBe('date | wc')
  })

  test('from every option', () => {
    const all = {
      ...options,
      where: 'Cores >= 2',
      rank: 'Memory',
      nodes: 3,
      cores: 2,
      memory: '1GiB',
      memoryLimit: '2GiB',
      time: '90s',
      processes: 64,
      retry: 2,
      retryCodes: '75,124',
      retryNodeLoss: 0,
      onNodeLoss: 'wait',
      queueTimeout: '5m',
      isolate: true as const,
      network: true as const,
      container: 'debian-12',
      name: 'everything',
      out: ['*.txt'],
      env: ['A=1=2', 'B='],
    }
    expect(readDescription(descriptionFrom(['true'], { ...all, in: ['data/in'] }))).toMatchObject({
      where: 'Cores >= 2',
      rank: 'Memory',
      nodes: 3,
      cores: 2,
      memoryBytes: 2 ** 30,
      limits: { timeMs: 90_000, memoryBytes: 2 ** 31, processesCount: 64 },
      retries: { nodeLoss: 0, exit: 2, codes: [75, 124] },
      onNodeLoss: 'wait',
      queueTimeoutMs: 300_000,
      isolate: { network: true },
      container: 'debian-12',
      name: 'everything',
      env: { A: '1=2', B: '' },
      stage: { in: ['data/in'], out: ['*.txt'] },
    })
  })
})

describe('a broken stream', () => {
  const line = (number: number, type = 'placed'): string => `${JSON.stringify({ number, atMs: 0, type, attempt: 1 })}\n`
  const ended = (number: number): string =>
    `${JSON.stringify({ number, atMs: 0, type: 'ended', state: 'done', exitCode: 0, reason: '' })}\n`
  const followed = async (terminal: Terminal): Promise<string> => {
    let text = ''
    for await (const chunk of unitOutput(terminal.context, { id: 'job', index: 0 }, { stream: 'stdout', follow: true }))
      text += new TextDecoder().decode(chunk)
    return text
  }

  test('resumes at the next event, even after a partial line', async () => {
    const { asked, terminal } = scripted(
      () => body([line(1), line(2).slice(0, 10)], { breaks: true }),
      () => body([line(2)]),
      () => body([ended(3)]),
    )
    const numbers: number[] = []
    for await (const event of jobEvents(terminal.context, 'job', { from: 1, follow: true })) numbers.push(event.number)
    expect(numbers).toEqual([1, 2, 3])
    expect(asked).toEqual([1, 2, 3].map((from) => `/jobs/job/events?from=${from}&follow=true`))
  })

  test('reports the outage and the recovery once each', async () => {
    const gone = (): Response => {
      throw new RoostError('DAEMON_UNREACHABLE', 'gone')
    }
    const { terminal } = scripted(
      () => body([line(1)], { breaks: true }),
      gone,
      () => body([ended(2)]),
    )
    for await (const _event of jobEvents(terminal.context, 'job', { from: 1, follow: true }));
    expect(terminal.progress).toEqual(['the daemon is not responding; retrying for 30 s', 'reconnected to the daemon'])
  })

  test('resumes output at the next byte', async () => {
    const { asked, terminal } = scripted(
      () => body(['0123'], { breaks: true }),
      () => body(['456']),
    )
    expect(await followed(terminal)).toBe('0123456')
    expect(asked[1]).toContain('from=4')
  })

  test('skips and reports rotated output', async () => {
    const { asked, terminal } = scripted(
      () => body(['0123'], { breaks: true }),
      () => {
        throw new RoostError('OUTPUT_ROTATED', 'gone', { data: { from: 7 } })
      },
      () => body(['789']),
    )
    expect(await followed(terminal)).toBe('0123789')
    expect(asked[2]).toContain('from=7')
    expect(terminal.progress).toEqual(['unit 0: 3 bytes of stdout were discarded by log rotation'])
  })

  test('fails without --follow', async () => {
    const { terminal } = scripted(() => body([line(1)], { breaks: true }))
    const reading = (async () => {
      for await (const _event of jobEvents(terminal.context, 'job', { from: 1, follow: false }));
    })()
    await expect(reading).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  })
})

describe('output', () => {
  test('is buffered by line if it has a prefix', async () => {
    const { terminal } = scripted()
    const writer = new OutputWriter(terminal.context.output, { stream: 'stdout', unit: 3, label: true })
    for (const text of ['on', 'e\ntw', 'o\n\nthr', 'ee']) await writer.write(new TextEncoder().encode(text))
    expect(terminal.stdout()).toBe('[3] one\n[3] two\n[3] \n')
    await writer.end()
    expect(terminal.stdout()).toBe('[3] one\n[3] two\n[3] \n[3] three\n')
  })

  test('passes through unchanged without a prefix', async () => {
    const { terminal } = scripted()
    const writer = new OutputWriter(terminal.context.output, { stream: 'stderr', unit: 3, label: false })
    await writer.write(new TextEncoder().encode('no newline'))
    expect(terminal.stderr()).toBe('no newline')
  })

  test("includes each chunk's offset in JSON records", async () => {
    const { terminal } = scripted()
    const writer = new OutputWriter(terminal.context.output, { stream: 'stdout', unit: 1, label: false, record: true })
    for (const text of ['abc', 'de']) await writer.write(new TextEncoder().encode(text))
    expect(terminal.records).toEqual([
      { unit: 1, stream: 'stdout', offset: 0, base64: 'YWJj' },
      { unit: 1, stream: 'stdout', offset: 3, base64: 'ZGU=' },
    ])
  })

  test('is split instead of buffered if a line is very long', async () => {
    const { terminal } = scripted()
    const writer = new OutputWriter(terminal.context.output, { stream: 'stdout', unit: 0, label: true })
    await writer.write(new Uint8Array(200_000).fill(0x78))
    expect(terminal.stdout().split('\n').length).toBe(4)
  })
})

test('the commands do not load the database, the launcher or the routes', () => {
  const script = `
    import { registerHooks } from 'node:module'
    registerHooks({ load(url, context, next) { if (/(aem\\/(service|store|execution|data\\/[a-z]+\\/(service|worker))|node_modules\\/(level|classic-level|hono|zod))\\//.test(url)) console.log(url); return next(url, context) } })
    const { plugin } = await import(${JSON.stringify(join(import.meta.dirname, '../../../aem/index.ts'))})
    await plugin.commands.load()
    for (const name of ['launch/run', 'launch/submit', 'status/list', 'status/show', 'status/why', 'results/logs', 'status/events', 'results/wait', 'control/cancel', 'control/forgive', 'results/get'])
      await import(${JSON.stringify(join(import.meta.dirname, '../../../aem/commands/'))} + name + '.ts')`
  const { stdout, status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
  })
  expect({ stdout, status, stderr }).toMatchObject({ stdout: '', status: 0 })
})
