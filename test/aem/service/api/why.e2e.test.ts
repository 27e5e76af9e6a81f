import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { cancel } from '../../../../aem/commands/control/cancel.ts'
import { resize } from '../../../../aem/commands/control/resize.ts'
import { run, type RunOptions } from '../../../../aem/commands/launch/run.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { why } from '../../../../aem/commands/status/why.ts'
import type { Why } from '../../../../aem/service/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { FULL_SLURM, providePrograms } from '../../execution/batch/fixture.ts'
import { Grid, statusOf, terminalAt, type MemberNode, type Terminal } from '../grid.ts'

const GIB = 2 ** 30
let grid: Grid
let nodes: MemberNode[]

beforeEach(async () => {
  grid = new Grid()
  nodes = [await grid.add(0), await grid.add(1), await grid.add(2)]
  for (const [index, node] of nodes.entries())
    node.attributes = { Cores: 4 + index, Memory: 16 * GIB, FreeCores: 4, FreeMemory: GIB }
})

function jobFile(text: string): string {
  const file = join(temporaryDirectory(), 'job.yaml')
  writeFileSync(file, text)
  return file
}

async function asked(terminal: Terminal, subject: string): Promise<Why> {
  await why(terminal.context, subject, {})
  return terminal.documents.at(-1) as Why
}

test("reports the progress of a job's input download", async () => {
  const server = createServer(({ url }, response) =>
    url === '/small' ? response.end('a') : response.write(Buffer.alloc(2 ** 21)),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const owner = terminalAt(nodes[0]!)
  await submit(owner.context, jobFile(`run: date\nnodes: 3\nstage: { from: { a: ${url}/small, b: ${url}/large } }`))
  const { id } = owner.documents[0] as { id: string }
  await expect
    .poll(async () => (await asked(owner, id)).headline, { timeout: 30_000 })
    .toMatch(/it is fetching input file 2, b: 2 ?MiB so far/)
  await cancel(owner.context, [id], {})
})

describe('for a queued job', () => {
  test.each([0, 1, 2])("node %i reports each node's failed condition and value", async (index) => {
    const owner = terminalAt(nodes[0]!)
    // The test grid finds no nodes for any query that contains `false`.
    await submit(owner.context, jobFile('run: date\nwhere: Cores >= 64 && !false'))
    const { id } = owner.documents[0] as { id: string }
    const terminal = terminalAt(nodes[index]!)
    const answer = await asked(terminal, id.slice(0, 10))
    expect(answer).toMatchObject({
      job: { id },
      headline: 'no node has Cores >= 64; the largest has 6; without it 3 nodes would match',
      groups: [{ kind: 'condition', text: 'Cores >= 64: found 4 to 6', count: 3 }],
      isWhole: true,
    })
    expect(answer.nodes.map(({ reason }) => reason).toSorted()).toEqual(
      [4, 5, 6].map((cores) => `Cores >= 64: found ${cores}`),
    )
    expect(terminal.rows).toEqual([
      { nodes: 3, reason: 'Cores >= 64: found 4 to 6', names: expect.stringMatching(/^node-. node-. node-.$/) },
    ])
  })

  test('lists dead nodes', async () => {
    const owner = terminalAt(nodes[0]!)
    await submit(owner.context, jobFile('run: date\nnodes: 3\nwhere: "!false"'))
    await grid.remove(nodes[2]!)
    const { headline, groups } = await asked(owner, '@last')
    expect(headline).toBe('3 nodes requested, 2 nodes match; 1 that may match cannot be reached')
    expect(groups).toContainEqual({ kind: 'unreachable', text: 'dead', count: 1, nodes: [nodes[2]!.id] })
  })

  test('reports why a node refused the job', async () => {
    const owner = terminalAt(nodes[0]!)
    // These nodes advertise more memory than they can allocate.
    await submit(owner.context, jobFile('run: date\nnodes: 3\nmemory: 4GiB'))
    for (const node of nodes) node.attributes = { ...node.attributes, FreeMemory: 8 * GIB }
    await expect
      .poll(async () => (await asked(owner, '@last')).groups.map(({ kind }) => kind), { timeout: 20_000 })
      .toEqual(['refused'])
    expect((await asked(owner, '@last')).nodes[0]!.reason).toMatch(/^refused \d+ s ago: \d+ bytes of memory requested/)
  })
})

test('explains why a running job has not grown yet', async () => {
  const terminal = terminalAt(nodes[0]!)
  await submit(terminal.context, jobFile('run: sleep 600\nnodes: 3'))
  const headline = async (): Promise<string> => (await asked(terminal, '@last')).headline
  await expect.poll(headline, { timeout: 20_000 }).toMatch(/^it has been running on .*3 running$/)
  await resize(terminal.context, '@last', '+2')
  expect(await headline()).toMatch(
    /^it has been running on .*; 2 more units requested: every known node already runs one of its units$/,
  )
  // The new node matches but refuses every unit, so the job cannot grow before it is explained.
  grid.settings = { cores: 0 }
  nodes.push(await grid.add(3))
  nodes[3]!.attributes = { Cores: 2, FreeCores: 2 }
  expect(await headline()).toMatch(/2 more units requested: 2 nodes requested, 1 node matches$/)
  await cancel(terminal.context, ['@last'], {})
})

test('reports where and when a job ended, without querying nodes', async () => {
  const terminal = terminalAt(nodes[1]!)
  const options: RunOptions = { in: [], out: [], env: [] }
  expect(await statusOf(run(terminal.context, ['exit 3'], options))).toBe(3)
  const { headline, nodes: verdicts } = await asked(terminalAt(nodes[2]!), (terminal.documents[0] as { id: string }).id)
  expect(headline).toMatch(/^it has ended on node-.: failed at 2.* UTC, exit status 3: unit 0: exited with 3$/)
  expect(verdicts).toEqual([])
})

test('reports why a unit is waiting in a batch system', async () => {
  providePrograms(FULL_SLURM)
  grid.settings = { batch: { system: 'slurm' } }
  await grid.add(3)
  for (const node of nodes.slice(1)) await grid.remove(node)
  const owner = terminalAt(nodes[0]!)
  await submit(owner.context, jobFile('run: sleep 60\nnodes: 2'))
  await expect
    .poll(async () => (await asked(owner, '@last')).headline, { timeout: 20_000 })
    .toMatch(/^it has been running on .*: 1 starting, 1 running; it is queued in slurm: Priority$/)
})

test.each(['1-3', '1-30'])(
  'names the full batch queue that holds up the array %s, which can be cancelled',
  async (array) => {
    const full = `[ ! -e submitted ] || { echo QOSMaxSubmitJobPerUserLimit >&2; exit 1; }; ${FULL_SLURM.sbatch}`
    providePrograms({ ...FULL_SLURM, sbatch: full, scancel: '' })
    grid.settings = { batch: { system: 'slurm' } }
    const owner = terminalAt(await grid.add(3))
    for (const node of nodes) await grid.remove(node)
    await submit(owner.context, jobFile(`run: date\narray: ${array}`))
    await expect
      .poll(async () => (await asked(owner, '@last')).headline, { timeout: 20_000 })
      .toMatch(/; an element is queued in slurm: not accepted yet \(sbatch: QOSMaxSubmitJobPerUserLimit\)$/)
    await cancel(owner.context, ['@last'], {})
    await expect
      .poll(async () => (await asked(owner, '@last')).headline, { timeout: 20_000 })
      .toMatch(/cancelled at .* exit status 130/)
  },
)

describe('for a job file', () => {
  test('explains why it would not run, without submitting it', async () => {
    const terminal = terminalAt(nodes[0]!)
    const { headline, job } = await asked(terminal, jobFile('run: date\nwhere: Memory >= 1TiB'))
    expect(headline).toBe('no node has Memory >= 1TiB; the largest has 16GiB; without it 3 nodes would match')
    expect(job).toBeUndefined()
    const list = await nodes[0]!.fetch('http://roost/aem/jobs?all=true')
    expect((await list.json()) as object).toMatchObject({ jobs: [] })
  })

  test('reports that it would run', async () => {
    const { headline } = await asked(terminalAt(nodes[0]!), jobFile('run: date'))
    expect(headline).toBe('nothing is blocking it: 3 nodes available, 1 node requested')
  })

  test('reports when busy nodes will be free', async () => {
    const owner = terminalAt(nodes[0]!)
    const running = jobFile('run: sleep 60\ncores: 4\nnodes: 3\nlimits: { time: 10m }')
    await submit(owner.context, running)
    const { id } = owner.documents[0] as { id: string }
    await expect
      .poll(
        async () =>
          ((await (await nodes[0]!.fetch(`http://roost/aem/jobs/${id}`)).json()) as { reason: string }).reason,
        {
          timeout: 20_000,
        },
      )
      .toContain('3 running')
    for (const node of nodes) node.attributes = { ...node.attributes, FreeCores: 0 }
    const { headline, nodes: verdicts } = await asked(owner, jobFile('run: date\ncores: 2'))
    expect(headline).toMatch(/3 are busy and resources will be free within \d+ min$/)
    for (const { reason, roomAtMs: availableAtMs } of verdicts) {
      expect(reason).toMatch(/^2 cores requested, 0 free; available within \d+ min$/)
      expect(availableAtMs).toBeGreaterThan(Date.now())
    }
  })

  test('reports capacity reserved for a larger job, and whether the job could be backfilled', async () => {
    const owner = terminalAt(nodes[0]!)
    const headline = async (subject: string): Promise<string> => (await asked(owner, subject)).headline
    await submit(owner.context, jobFile('run: sleep 600\ncores: 2\nnodes: 3\nlimits: { time: 10m }'))
    const { id: running } = owner.documents.at(-1) as { id: string }
    await expect.poll(() => headline(running), { timeout: 20_000 }).toContain('3 running')
    await submit(owner.context, jobFile('run: date\ncores: 4\nnodes: 3'))
    const long = jobFile('run: date\nlimits: { time: 1h }')
    await expect.poll(() => headline(long), { timeout: 20_000 }).toContain('0 of them free')
    for (const { reason } of (await asked(owner, long)).nodes)
      expect(reason).toMatch(
        /^free resources are reserved for the next job in its queue, which starts in about \d+ min/,
      )
    expect(await headline(jobFile('run: date\nlimits: { time: 1m }'))).toContain('nothing is blocking it')
    await cancel(owner.context, ['@last', running], {})
  })

  test('rejects a missing or invalid file with the same errors as submit', async () => {
    await expect(asked(terminalAt(nodes[0]!), './no/such/file')).rejects.toMatchObject({ code: 'FILE_UNREADABLE' })
    await expect(asked(terminalAt(nodes[0]!), jobFile('run: date\nwhree: 1'))).rejects.toMatchObject({
      code: 'JOB_MALFORMED',
    })
  })
})

test('an unknown job gives a hint on how to name a file', async () => {
  await expect(asked(terminalAt(nodes[0]!), 'jobfile')).rejects.toMatchObject({
    code: 'JOB_NOT_FOUND',
    hint: 'if you meant a file, use ./jobfile',
  })
})

test('a peer cannot request the explanation of a description', async () => {
  const body = JSON.stringify({ description: { run: 'date' } })
  const headers = { 'content-type': 'application/json' }
  const request = new Request('http://roost/aem/why', { method: 'POST', headers, body })
  const response = await nodes[0]!.surface(request, { via: 'peer', peer: nodes[1]!.id })
  expect((await response.json()) as object).toMatchObject({ error: { code: 'DENIED' } })
})
