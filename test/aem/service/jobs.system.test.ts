import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import { events } from '../../../aem/commands/status/events.ts'
import { get } from '../../../aem/commands/results/get.ts'
import { list } from '../../../aem/commands/status/list.ts'
import { logs } from '../../../aem/commands/results/logs.ts'
import { readingHeaders } from '../../../aem/client/read-authorization.ts'
import { run, type RunOptions } from '../../../aem/commands/launch/run.ts'
import { show } from '../../../aem/commands/status/show.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { watchJob } from '../../../aem/commands/results/watch.ts'
import { findCgroups } from '../../../aem/execution/cgroup/index.ts'
import { findIsolation } from '../../../aem/execution/isolation/index.ts'
import type { Job, JobList } from '../../../aem/service/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, peerIdOf, statusOf, OUTSIDER, terminalAt, USER, type MemberNode, type Terminal } from './grid.ts'

const { isolator } = await findIsolation(tmpdir())
const { driver: cgroups } = await findCgroups()
if (!isolator || !cgroups?.features.has('memory'))
  console.warn('skipping some tests: isolation or memory limits are unavailable')

const OPTIONS: RunOptions = { in: [], out: [], env: [] }

let grid: Grid
let nodes: MemberNode[]

beforeEach(async () => {
  grid = new Grid()
  nodes = [await grid.add(0), await grid.add(1), await grid.add(2)]
})

const only = <Item>(items: readonly Item[]): Item => {
  expect(items).toHaveLength(1)
  return items[0]!
}

/** Submits a job file with the given text and returns the job id. */
async function submitText(terminal: Terminal, text: string, files: Record<string, string> = {}): Promise<string> {
  const directory = temporaryDirectory()
  for (const [name, content] of Object.entries({ 'job.yaml': text, ...files })) {
    mkdirSync(join(directory, name, '..'), { recursive: true })
    writeFileSync(join(directory, name), content)
  }
  await submit(terminal.context, join(directory, 'job.yaml'))
  return (terminal.documents.at(-1) as { id: string }).id
}

describe('run', () => {
  test("returns the command's output and exit status", async () => {
    const terminal = terminalAt(nodes[0]!)
    const status = await statusOf(run(terminal.context, ['echo out; echo err >&2; exit 3'], OPTIONS))
    expect({ status, stdout: terminal.stdout(), stderr: terminal.stderr() }).toEqual({
      status: 3,
      stdout: 'out\n',
      stderr: 'err\n',
    })
    expect(only(terminal.documents)).toMatchObject({ state: 'failed', exitCode: 3 })
  })

  test('does not fetch a stream that the finished unit reported as empty', async () => {
    const terminal = terminalAt(nodes[0]!)
    await statusOf(run(terminal.context, ['echo out'], OPTIONS))
    const asked: (string | null)[] = []
    const late = terminalAt({
      async fetch(input, init) {
        const { pathname, searchParams } = new URL(String(input))
        if (pathname.endsWith('/output')) asked.push(searchParams.get('stream'))
        const response = await nodes[0]!.fetch(input, init)
        // Deliver all events at once, as happens with a short unit.
        return new Response(await response.bytes(), response)
      },
    })
    const { id } = only(terminal.documents) as { id: string }
    await watchJob(late.context, id, { label: false, isShared: false, signal: late.context.signal })
    expect({ asked, stdout: late.stdout() }).toEqual({ asked: ['stdout'], stdout: 'out\n' })
  })

  test('starts one unit per node and labels output lines on request', async () => {
    const terminal = terminalAt(nodes[0]!)
    const command = ['sh', '-c', 'echo "$ROOST_INDEX of $ROOST_COUNT on $ROOST_NODE"']
    const status = await statusOf(run(terminal.context, command, { ...OPTIONS, nodes: 3, label: true }))
    expect(status).toBe(0)
    const lines = terminal.stdout().trim().split('\n').toSorted()
    expect(lines.map((line) => line.slice(0, 13))).toEqual(['[0] 0 of 3 on', '[1] 1 of 3 on', '[2] 2 of 3 on'])
    expect(new Set(lines.map((line) => line.slice(14))).size).toBe(3)
  })

  test('stages input files to every worker and keeps output files', async () => {
    const directory = temporaryDirectory()
    const input = join(directory, 'words.txt')
    writeFileSync(input, 'one two three\n')
    const terminal = terminalAt(nodes[0]!)
    const options = { ...OPTIONS, nodes: 3, in: [input], out: ['*.count'] }
    expect(await statusOf(run(terminal.context, ['wc -w <words.txt >"unit $ROOST_INDEX.count"'], options))).toBe(0)
    await get(terminal.context, '@last', [], { to: join(directory, 'fetched') })
    for (const index of [0, 1, 2])
      expect(readFileSync(join(directory, 'fetched', String(index), `unit ${index}.count`), 'utf8').trim()).toBe('3')
  })

  test.runIf(isolator)('isolates a command on a node that supports isolation', async () => {
    const terminal = terminalAt(nodes[0]!)
    const command = ['ls "$ROOST_SANDBOX/.."; ls -d /proc/[0-9]* | wc -l']
    expect(await statusOf(run(terminal.context, command, { ...OPTIONS, isolate: true }))).toBe(0)
    const [peers, sandbox, processesCount] = terminal.stdout().trim().split('\n')
    expect([peers, sandbox]).toEqual(['grid', 'work'])
    expect(Number(processesCount)).toBeLessThan(10)
  })

  test.runIf(cgroups?.features.has('memory'))('reports that a command ran out of memory', async () => {
    const terminal = terminalAt(nodes[0]!)
    const command = ['perl', '-e', '$a = "x" x (200 * 1024 * 1024); sleep 1']
    expect(await statusOf(run(terminal.context, command, { ...OPTIONS, memoryLimit: '32MiB' }))).toBe(137)
    expect(only(terminal.documents)).toMatchObject({ state: 'failed', reason: expect.stringContaining('memory') })
  })

  test('explains why a job is queued and cancels it on the first ctrl-c', async () => {
    const terminal = terminalAt(nodes[0]!)
    const running = statusOf(run(terminal.context, ['true'], { ...OPTIONS, where: 'false' }))
    await expect.poll(() => terminal.progress.join('\n'), { timeout: 20_000 }).toContain('queued: ')
    terminal.interrupt()
    expect(await running).toBe(130)
    expect(only(terminal.documents)).toMatchObject({ state: 'cancelled' })
  })

  test('stops running units on the first ctrl-c', async () => {
    const terminal = terminalAt(nodes[0]!)
    const running = statusOf(run(terminal.context, ['echo started; sleep 60'], OPTIONS))
    await expect.poll(() => terminal.stdout(), { timeout: 20_000 }).toContain('started')
    terminal.interrupt()
    expect(await running).not.toBe(0)
    expect(only(terminal.documents)).toMatchObject({ state: 'cancelled' })
  })
})

describe('reading a job from any node', () => {
  let id: string

  beforeEach(async () => {
    const terminal = terminalAt(nodes[0]!)
    id = await submitText(terminal, 'name: far\nrun: echo hello from afar; exit 4\nstage: { in: [data.txt] }', {
      'data.txt': 'x',
    })
    expect(await statusOf(wait(terminal.context, ['@last']))).toBe(4)
  })

  test.each([0, 1, 2])('node %i shows the job by id prefix', async (index) => {
    const terminal = terminalAt(nodes[index]!)
    await show(terminal.context, id.slice(0, 8).toUpperCase())
    expect(only(terminal.documents)).toMatchObject({
      id,
      owner: USER,
      controller: peerIdOf(0),
      state: 'failed',
      exitCode: 4,
    })
  })

  test.each([0, 1, 2])('node %i shows the job despite a forged directory record', async (index) => {
    for (const attacker of [1, 2, 7]) {
      grid.plantRecord(id, peerIdOf(attacker))
      const terminal = terminalAt(nodes[index]!)
      await show(terminal.context, id)
      expect(only(terminal.documents)).toMatchObject({ id, controller: peerIdOf(0), state: 'failed' })
    }
  })

  test.each([0, 1, 2])("node %i prints the job's output", async (index) => {
    const terminal = terminalAt(nodes[index]!)
    await logs(terminal.context, id, {})
    expect(terminal.stdout()).toBe('hello from afar\n')
  })

  test.each([0, 1, 2])("node %i prints the job's events from a given number", async (index) => {
    const terminal = terminalAt(nodes[index]!)
    await events(terminal.context, id, { from: 1 })
    const all = terminal.records as { number: number; type: string }[]
    expect(all.map((event) => event.number)).toEqual(all.map((_event, position) => position + 1))
    expect(all[0]).toMatchObject({ type: 'submitted', owner: USER })
    expect(all.at(-1)).toMatchObject({ type: 'ended', state: 'failed', exitCode: 4 })
    const later = terminalAt(nodes[index]!)
    await events(later.context, id, { from: 3 })
    expect(later.records).toEqual(all.slice(2))
  })

  test('the job is listed once, and only if it matches the filters', async () => {
    const lists = terminalAt(nodes[2]!)
    await list(lists.context, { all: true, member: 'me' })
    expect((only(lists.documents) as JobList).jobs).toMatchObject([{ id, name: 'far', state: 'failed', exitCode: 4 }])
    const waiting = terminalAt(nodes[2]!)
    await list(waiting.context, {})
    expect(only(waiting.documents)).toMatchObject({ jobs: [], unreached: [] })
    expect(only(waiting.lines)).toContain('no queued or running jobs')
    const others = terminalAt(nodes[2]!)
    await list(others.context, { all: true, member: OUTSIDER })
    expect((only(others.documents) as JobList).jobs).toEqual([])
  })

  test('a listing names the unreachable nodes', async () => {
    await grid.remove(nodes[0]!)
    const terminal = terminalAt(nodes[1]!)
    await list(terminal.context, { all: true, member: USER })
    expect(only(terminal.documents)).toMatchObject({ jobs: [], unreached: [{ node: peerIdOf(0) }] })
  })

  test("only the job's workers can fetch its input files", async () => {
    const url = `http://node/jobs/${id}/inputs/${hash('sha256', 'x')}`
    await expect(nodes[0]!.fetch(url)).rejects.toMatchObject({ code: 'DENIED' })
    const view = (await (await nodes[0]!.fetch(`http://node/jobs/${id}`)).json()) as Job
    const ran = view.units[0]!.node!
    const [other] = nodes.filter((node) => node.id !== ran)
    const asRunner = await nodes[0]!.surface(new Request(url), { via: 'peer', peer: ran })
    expect(await asRunner.text()).toBe('x')
    const asOther = await nodes[0]!.surface(new Request(url), { via: 'peer', peer: other!.id })
    expect(asOther.status).toBe(403)
  })
})

describe('following a job on a remote controller', () => {
  test.each([
    ['through pub/sub', true],
    ['from the log if pub/sub drops everything', false],
  ])('delivers every event once and in order %s', async (_name, hasPubSub) => {
    grid.hasPubSub = hasPubSub
    const gate = join(temporaryDirectory(), 'gate')
    const id = await submitText(terminalAt(nodes[0]!), `run: while [ ! -e '${gate}' ]; do sleep 0.05; done`)
    const terminal = terminalAt(nodes[1]!)
    const following = events(terminal.context, id, { follow: true, from: 1 })
    await expect
      .poll(() => terminal.records, { timeout: 20_000 })
      .toContainEqual(expect.objectContaining({ type: 'unit-started' }))
    writeFileSync(gate, '')
    await following
    const numbers = terminal.records.map((event) => (event as { number: number }).number)
    expect(numbers).toEqual(numbers.map((_number, index) => index + 1))
    expect(terminal.records.at(-1)).toMatchObject({ type: 'ended', state: 'done' })
  })
})

describe('cancel', () => {
  test('is allowed only for the owner', async () => {
    const id = await submitText(terminalAt(nodes[0]!), 'run: sleep 60')
    await expect(cancel(terminalAt(nodes[1]!, OUTSIDER).context, [id], {})).rejects.toMatchObject({ code: 'DENIED' })
    const owner = terminalAt(nodes[1]!)
    await cancel(owner.context, [id], { reason: 'wrong parameters' })
    expect(await statusOf(wait(owner.context, [id]))).not.toBe(0)
    await show(owner.context, id)
    expect(owner.documents.at(-1)).toMatchObject({
      state: 'cancelled',
      reason: expect.stringContaining('wrong parameters'),
    })
  })
})

describe('submit', () => {
  test('rejects and discards input files that differ from the signed hashes', async () => {
    const terminal = terminalAt({
      fetch: async (input, init) => {
        const form = init?.body instanceof FormData ? init.body : undefined
        for (const [name] of form ?? []) if (name !== 'statement') form!.set(name, new Blob(['tampered']))
        return nodes[0]!.fetch(input, init)
      },
    })
    await expect(submitText(terminal, 'run: "true"\nstage: { in: [a] }', { a: 'original' })).rejects.toMatchObject({
      code: 'JOB_MALFORMED',
    })
    const inputs = join(nodes[0]!.dataDir, 'inputs')
    expect(existsSync(inputs) ? readdirSync(inputs) : []).toEqual([])
  })

  test('never creates a second job from a replayed request', async () => {
    const posts: RequestInit[] = []
    const terminal = terminalAt({
      fetch: async (input, init) => {
        if (init?.method === 'POST') posts.push(init)
        return nodes[0]!.fetch(input, init)
      },
    })
    const id = await submitText(terminal, 'run: "true"')
    await nodes[0]!.fetch('http://node/jobs', only(posts)).catch(() => {})
    const { jobs } = (await (await nodes[0]!.fetch('http://node/jobs?all=true')).json()) as JobList
    expect(jobs.map((job) => job.id)).toEqual([id])
  })

  test.each([
    ['nothing', undefined, 'MESSAGE_MALFORMED'],
    ['a form without a signed request', new FormData(), 'SIGNATURE_REQUIRED'],
    ['JSON', '{}', 'MESSAGE_MALFORMED'],
  ])('rejects %s with a typed error', async (_name, body, code) => {
    await expect(
      nodes[0]!.fetch('http://node/jobs', { method: 'POST', ...(body !== undefined && { body }) }),
    ).rejects.toMatchObject({ code })
  })

  test.each([
    ['invalid CBOR', Uint8Array.of(0xff, 0xff)],
    ['a value of the wrong type', Uint8Array.of(0x80)],
    ['a deeply nested list', new Uint8Array(100_000).fill(0x81)],
    ['an oversized value', new Uint8Array(200_000)],
  ])('rejects %s in place of the signed request with a typed error', async (_name, bytes) => {
    const body = new FormData()
    body.set('statement', new Blob([bytes]))
    await expect(nodes[0]!.fetch('http://node/jobs', { method: 'POST', body })).rejects.toMatchObject({
      code: expect.stringMatching(/^MESSAGE_/),
    })
  })
})

describe('routes', () => {
  test.each([
    ['/jobs/zzz', 'JOB_NOT_FOUND'],
    ['/jobs/not-an-id', 'JOB_NOT_FOUND'],
    ['/jobs/0000/units/1001/output', 'USAGE'],
    ['/jobs?state=asleep', 'USAGE'],
    ['/jobs/0000/events?from=0', 'USAGE'],
    ['/units/nonsense/output', 'UNIT_NOT_FOUND'],
    ['/units/0123456789abcdefghjkmnpqrs.1.0/output', 'UNIT_NOT_FOUND'],
    ['/units/..%2f..%2fetc/files/passwd', 'UNIT_NOT_FOUND'],
  ])('%s fails with %s', async (path, code) => {
    await expect(nodes[0]!.fetch(`http://node${path}`)).rejects.toMatchObject({ code })
  })

  test('files that the job does not declare as output are not served', async () => {
    const terminal = terminalAt(nodes[0]!)
    const id = await submitText(
      terminal,
      'run: echo secret >secret.txt; echo good >good.out; ln -s /etc/passwd link.out\nstage: { out: ["*.out"] }',
    )
    await wait(terminal.context, [id]).catch(() => {})
    const path = `http://node/jobs/${id}/units/0/files`
    const headers = await readingHeaders(terminalAt(nodes[1]!).context, id)
    expect(await (await nodes[1]!.fetch(path, { headers })).json()).toEqual({
      files: [{ name: 'good.out', bytes: 5 }],
      isWhole: true,
      skipped: [{ name: 'link.out', isError: false, reason: 'the link does not point to a file in the sandbox' }],
    })
    expect(await (await nodes[1]!.fetch(`${path}/good.out`, { headers })).text()).toBe('good\n')
    for (const name of ['secret.txt', 'link.out', '..%2f..%2forder', '%2fetc%2fpasswd'])
      await expect(nodes[1]!.fetch(`${path}/${name}`, { headers })).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
  })

  test('output can be read from any offset', async () => {
    const terminal = terminalAt(nodes[0]!)
    const id = await submitText(terminal, 'run: printf 0123456789')
    await wait(terminal.context, [id]).catch(() => {})
    const path = `http://node/jobs/${id}/units/0/output`
    const headers = await readingHeaders(terminalAt(nodes[2]!).context, id)
    expect(await (await nodes[2]!.fetch(`${path}?from=7`, { headers })).text()).toBe('789')
    expect(await (await nodes[2]!.fetch(`${path}?from=99&follow=true`, { headers })).text()).toBe('')
  })

  test('the OpenAPI description is generated from the code', () => {
    const { paths, schemas } = nodes[0]!.describe()
    expect(Object.keys(paths)).toEqual(
      expect.arrayContaining(['/jobs', '/jobs/{id}/cancel', '/jobs/{id}/units/{index}/output']),
    )
    expect(Object.keys(schemas)).toEqual(expect.arrayContaining(['Job', 'JobList', 'Unit']))
  })
})

test('jobs, output and exit codes survive a node restart', async () => {
  const gate = join(temporaryDirectory(), 'gate')
  const alone = new Grid()
  const first = await alone.add(0)
  const id = await submitText(
    terminalAt(first),
    `run: echo before; while [ ! -e '${gate}' ]; do sleep 0.05; done; echo after; exit 6`,
  )
  await expect
    .poll(async () => ((await (await first.fetch(`http://node/jobs/${id}`)).json()) as Job).state, { timeout: 20_000 })
    .toBe('running')
  await alone.remove(first)
  const second = await alone.add(0, first.dataDir)
  writeFileSync(gate, '')
  const terminal = terminalAt(second)
  expect(await statusOf(wait(terminal.context, [id]))).toBe(6)
  await logs(terminal.context, id, {})
  expect(terminal.stdout()).toBe('before\nafter\n')
})
