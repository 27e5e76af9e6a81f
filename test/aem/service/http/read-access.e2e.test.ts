import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { events } from '../../../../aem/commands/status/events.ts'
import { get } from '../../../../aem/commands/results/get.ts'
import { list } from '../../../../aem/commands/status/list.ts'
import { logs } from '../../../../aem/commands/results/logs.ts'
import { readingHeaders } from '../../../../aem/client/read-authorization.ts'
import { show } from '../../../../aem/commands/status/show.ts'
import { encodeStatement } from '../../../../aem/client/statement.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { wait } from '../../../../aem/commands/results/wait.ts'
import { why } from '../../../../aem/commands/status/why.ts'
import type { Job } from '../../../../aem/service/index.ts'
import { RoostError, STATEMENT_AGE_MS_MAX } from '../../../../overlay/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { Grid, statusOf, OUTSIDER, terminalAt, type MemberNode, type Terminal } from '../grid.ts'

/** Appears in every part of the job that only its owner may read. */
const SECRET = 'sesame'

let nodes: MemberNode[]
let owner: Terminal
let id: string

beforeEach(async () => {
  const grid = new Grid()
  // Without backups, results come from the worker itself.
  grid.settings = { resultStore: 0 }
  nodes = [await grid.add(0), await grid.add(1)]
  owner = terminalAt(nodes[0]!)
  const directory = temporaryDirectory()
  writeFileSync(join(directory, `${SECRET}.in`), SECRET)
  writeFileSync(
    join(directory, 'job.yaml'),
    `name: open
run: echo ${SECRET}; echo ${SECRET} >&2; cp ${SECRET}.in ${SECRET}.out; exit 3
where: '"${SECRET}" != ""'
nodes: 2
env: { WORD: ${SECRET} }
labels: { team: film }
stage: { in: [${SECRET}.in], out: ["*.out"] }`,
  )
  await submit(owner.context, join(directory, 'job.yaml'))
  id = (owner.documents[0] as { id: string }).id
  await statusOf(wait(owner.context, [id]))
})

/** Returns the response body of every route about the job, including errors. */
async function everythingAt(
  node: MemberNode,
  via: 'socket' | 'peer',
  headers: Record<string, string>,
): Promise<string[]> {
  const { units } = (await (await node.fetch(`http://node/jobs/${id}`)).json()) as Job
  const paths = [
    '/jobs?all=true',
    '/room',
    ...['', '/events', '/why', `/inputs/${SECRET}.in`].map((rest) => `/jobs/${id}${rest}`),
    ...units.flatMap(({ index, unitId }) =>
      [`/jobs/${id}/units/${index}`, `/units/${unitId}`].flatMap((unit) =>
        ['/output', '/output?stream=stderr', '/files', `/files/${SECRET}.out`].map((rest) => `${unit}${rest}`),
      ),
    ),
  ]
  const texts: string[] = []
  for (const path of paths) {
    const caller = via === 'peer' ? ({ via, peer: '12D3KooWOther' } as const) : ({ via } as const)
    const response = await node.surface(new Request(`http://node${path}`, { headers }), caller)
    texts.push(await response.text())
  }
  return texts
}

/** Checks whether a response leaks the secret. Ignores the input file name, which errors echo from the request. */
const leaksSecret = (texts: readonly string[]): boolean =>
  texts.some((text) => text.replaceAll(`${SECRET}.in`, '').includes(SECRET))

describe('a caller other than the owner', () => {
  const callers: Record<string, () => Promise<Record<string, string>>> = {
    'does not sign': async () => ({}),
    'signs as another member': () => readingHeaders(terminalAt(nodes[1]!, OUTSIDER).context, id),
    "presents the owner's signature for another job": () => readingHeaders(owner.context, '0'.repeat(26)),
  }
  test.each(Object.keys(callers))('who %s gets no command, input or output from any node', async (who) => {
    const headers = await callers[who]!()
    for (const node of nodes)
      for (const via of ['socket', 'peer'] as const)
        expect(leaksSecret(await everythingAt(node, via, headers))).toBe(false)
  })

  test('can see the job, its owner and its state', async () => {
    const outsider = terminalAt(nodes[1]!, OUTSIDER)
    await show(outsider.context, id)
    const job = outsider.documents[0] as Job
    expect(job).toMatchObject({ id, name: 'open', labels: { team: 'film' }, state: 'failed', exitCode: 3 })
    expect(job).not.toHaveProperty('description')
    expect(job).not.toHaveProperty('inputs')
    expect(outsider.lines).toContain("details     only the job's owner can see its command and output")
    await list(outsider.context, { all: true })
    expect(outsider.rows.some((row) => row['name'] === 'open')).toBe(true)
    await events(outsider.context, id, { from: 1 })
    expect(outsider.records[0]).toMatchObject({ type: 'submitted', body: {} })
    expect(await statusOf(wait(outsider.context, [id]))).toBe(3)
  })

  test('is denied output, files and placement reasons', async () => {
    const { context } = terminalAt(nodes[1]!, OUTSIDER)
    await expect(logs(context, id, { unit: 0 })).rejects.toMatchObject({ code: 'DENIED' })
    await expect(get(context, id, [], { to: temporaryDirectory() })).rejects.toMatchObject({ code: 'DENIED' })
    await expect(why(context, id, {})).rejects.toMatchObject({ code: 'DENIED' })
  })

  test('is denied the output of several units at once, before anything is written', async () => {
    const { context } = terminalAt(nodes[1]!, OUTSIDER)
    const progress = vi.fn()
    const reading = logs({ ...context, output: { ...context.output, progress } }, id, { isForProgram: true })
    await expect(reading).rejects.toMatchObject({ code: 'DENIED' })
    expect(progress).not.toHaveBeenCalled()
  })

  test('sees the same public fields without being a member', async () => {
    const nonMember = terminalAt(nodes[1]!, OUTSIDER)
    const sign = async (): Promise<never> => {
      throw new RoostError('NOT_MEMBER', 'no certificate')
    }
    await show({ ...nonMember.context, sign }, id)
    expect(nonMember.documents[0]).toMatchObject({ id, state: 'failed' })
  })
})

test('the owner can read everything from any node', async () => {
  for (const node of nodes) {
    const there = terminalAt(node)
    await show(there.context, id)
    expect(there.documents[0]).toMatchObject({
      description: { env: { WORD: SECRET } },
      inputs: [{ name: `${SECRET}.in` }],
    })
    await logs(there.context, id, { unit: 1 })
    expect(there.stdout()).toBe(`${SECRET}\n`)
    await get(there.context, id, [], { to: temporaryDirectory() })
    await why(there.context, id, {})
  }
})

test("a node cannot replay the owner's signed read request to another node", async () => {
  for (const asked of nodes) {
    const headers = await readingHeaders(terminalAt(asked).context, id)
    for (const node of nodes) {
      expect(leaksSecret(await everythingAt(node, 'peer', headers))).toBe(false)
      expect(leaksSecret(await everythingAt(node, 'socket', headers))).toBe(node === asked)
    }
  }
})

test('a worker cannot choose the names of the files that the owner downloads', async () => {
  const surface = nodes[1]!.surface.bind(nodes[1])
  nodes[1]!.surface = async (request, caller) => {
    if (request.url.endsWith('/results/files')) return new Response(Uint8Array.of(1, 0, 0, 0, 0))
    if (!request.url.endsWith('/results/list')) return surface(request, caller)
    const [unitId] = ((await request.json()) as { unitIds: string[] }).unitIds
    const entry = { type: 'file', name: '.bashrc', bytes: 0, mode: 0o644, mtimeMs: 0, isDeclared: true }
    const lines = [
      { type: 'entry', unitId, entry },
      { type: 'end', unitId, replica: nodes[1]!.id },
    ]
    return new Response(lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
  }
  await get(owner.context, id, [], { to: temporaryDirectory() })
  expect(owner.documents.at(-1)).toMatchObject({ files: [{ name: `${SECRET}.out` }] })
})

test('the file list of a single unit has only the names in stage.out, whatever its worker sends', async () => {
  const surface = nodes[1]!.surface.bind(nodes[1])
  const listing = { files: [{ name: '.bashrc', bytes: 1 }], isWhole: true }
  nodes[1]!.surface = async (request, caller) =>
    request.url.endsWith('/files') ? Response.json(listing) : surface(request, caller)
  const headers = await readingHeaders(owner.context, id)
  const listings = [0, 1].map(async (index) =>
    (await nodes[0]!.fetch(`http://node/jobs/${id}/units/${index}/files`, { headers })).json(),
  )
  expect(await Promise.all(listings)).toContainEqual({ files: [], isWhole: true })
})

test("a worker cannot exhaust the memory of the owner's node with an endless file list", async () => {
  const surface = nodes[1]!.surface.bind(nodes[1])
  const endless = new ReadableStream({ pull: (controller) => controller.enqueue(Buffer.alloc(2 ** 20, ' ')) })
  nodes[1]!.surface = async (request, caller) =>
    request.url.endsWith('/files') ? new Response(endless) : surface(request, caller)
  const headers = await readingHeaders(owner.context, id)
  const { units } = (await (await nodes[0]!.fetch(`http://node/jobs/${id}`)).json()) as Job
  const { index } = units.find(({ node }) => node === nodes[1]!.id)!
  await expect(nodes[0]!.fetch(`http://node/jobs/${id}/units/${index}/files`, { headers })).rejects.toMatchObject({
    code: 'MESSAGE_TOO_LARGE',
  })
})

test('a controller cannot trick the owner into signing for a different job', async () => {
  const surface = nodes[0]!.surface.bind(nodes[0])
  nodes[0]!.surface = async (request, caller) => {
    const response = await surface(request, caller)
    if (!request.url.endsWith(`/jobs/${id}`)) return response
    return Response.json({ ...((await response.json()) as Job), id: '0'.repeat(26) })
  }
  await expect(show(terminalAt(nodes[1]!).context, id)).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
})

test('a signed read request is reusable until it expires', async () => {
  const statement = await owner.context.sign('job.read', { jobId: id, via: nodes[1]!.id })
  const headersAt = (atMs: number): Record<string, string> => {
    const dated = { ...statement, statement: { ...statement.statement, atMs } }
    return { 'roost-statement': Buffer.from(encodeStatement(dated)).toString('base64') }
  }
  const read = async (headers: Record<string, string>): Promise<Job> =>
    (await (await nodes[1]!.fetch(`http://node/jobs/${id}`, { headers })).json()) as Job
  for (const agoMs of [0, 0, STATEMENT_AGE_MS_MAX - 10_000])
    expect(await read(headersAt(Date.now() - agoMs))).toHaveProperty('description')
  for (const agoMs of [STATEMENT_AGE_MS_MAX + 1_000, -3_600_000])
    await expect(read(headersAt(Date.now() - agoMs))).rejects.toMatchObject({ code: 'STATEMENT_STALE' })
})

test('a malformed signature header, or one for another action, gives a typed error', async () => {
  const cancelling = await owner.context.sign('job.cancel', { jobId: id })
  const forAnyNode = await owner.context.sign('job.read', { jobId: id })
  const wrong: [string, string][] = [
    ['nonsense', 'MESSAGE_MALFORMED'],
    ['', 'MESSAGE_MALFORMED'],
    ['x'.repeat(9_000), 'USAGE'],
    [Buffer.from(encodeStatement(cancelling)).toString('base64'), 'DENIED'],
    [Buffer.from(encodeStatement(forAnyNode)).toString('base64'), 'MESSAGE_MALFORMED'],
  ]
  for (const [statement, code] of wrong)
    await expect(
      nodes[0]!.fetch(`http://node/jobs/${id}`, { headers: { 'roost-statement': statement } }),
    ).rejects.toMatchObject({ code })
})
