import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { encode } from 'cborg'
import { expect, test } from 'vitest'
import { unitOutput } from '../../../../aem/client/index.ts'
import { submit } from '../../../../aem/commands/launch/submit.ts'
import { get } from '../../../../aem/commands/results/get.ts'
import { wait } from '../../../../aem/commands/results/wait.ts'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { collect } from '../../../../lib/common/streams/index.ts'
import { availabilityAttributes } from '../../../../overlay/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { Grid, OUTSIDER, statusOf, terminalAt, type MemberNode } from '../grid.ts'

/** Inputs of this size are sent as a snapshot. */
const NOISE = createHash('shake128', { outputLength: 8_000_000 }).digest()
const HASH = sha256Of(NOISE)

/** Starts a job on the only worker of three nodes. The job can read `$NOISE`, and `gate` blocks it until `open`. */
async function start(command: string, { settings = {}, stage = {} } = {}) {
  const [grid, directory] = [new Grid(), temporaryDirectory()]
  grid.settings = settings
  const worker = await grid.add(0)
  grid.settings = { cores: 0 }
  const [origin, third] = [await grid.add(1), await grid.add(2)]
  const link = { sentBytes: 0, paths: [] as string[], onBackupData: async (): Promise<void> => {} }
  grid.intercept = async (from, request, send) => {
    const { pathname } = new URL(request.url)
    link.paths.push(pathname)
    if (from === worker) {
      const { length } = await request.clone().bytes()
      link.sentBytes += length
      return send(request)
    }
    const response = await send(request)
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      async transform(data, rest) {
        if (pathname.endsWith('/result-backups/read')) await link.onBackupData()
        link.sentBytes += data.length
        rest.enqueue(data)
      },
    })
    return new Response(response.body?.pipeThrough(counter), response)
  }
  const run = `NOISE=${directory}/noise; gate() { until [ -e ${directory}/gate ]; do sleep 0.05; done; }; ${command}`
  writeFileSync(join(directory, 'noise'), NOISE)
  writeFileSync(join(directory, 'job.json'), JSON.stringify({ run, stage }))
  const { context, lines } = terminalAt(origin)
  await submit(context, join(directory, 'job.json'))
  const id = lines[0]!
  const output = (node: MemberNode, follow = true, user?: string) =>
    unitOutput(terminalAt(node, user).context, { id, index: 0 }, { stream: 'stdout', follow })
  const state = async (): Promise<string> => (await (await origin.fetch(`http://roost/aem/jobs/${id}`)).json()).state
  await expect.poll(state, { timeout: 30_000 }).toMatch(/running|done/)
  return {
    ...{ grid, worker, origin, third, link, id, output },
    open: () => writeFileSync(join(directory, 'gate'), ''),
    end: async () => expect(await statusOf(wait(context, [id]))).toBe(0),
    /** Returns what the worker has sent, in multiples of the noise. */
    sent: () => link.sentBytes / NOISE.length,
    holders: () => [origin, third].map(({ dataDir }) => existsSync(join(dataDir, 'backups'))),
    async fetch(node: MemberNode, ...names: string[]): Promise<string[]> {
      const to = temporaryDirectory()
      await get(terminalAt(node).context, id, [], { all: true, to })
      return names.map((name) => sha256Of(readFileSync(join(to, name))))
    },
  }
}

/** Reads at least `bytes`, and leaves the stream open. */
async function take(chunks: AsyncIterator<Uint8Array>, bytes: number): Promise<Buffer> {
  const parts: Uint8Array[] = []
  for (let left = bytes; left > 0; left -= parts.at(-1)!.length) parts.push((await chunks.next()).value)
  return Buffer.concat(parts)
}

test('a result leaves its worker once, compressed, and outlives it', async () => {
  const job = await start('cp $NOISE a; head -c 20000000 /dev/zero >b')
  const hashes = [HASH, sha256Of(Buffer.alloc(20_000_000))]
  await job.end()
  expect(await job.fetch(job.origin, 'a', 'b')).toEqual(hashes)
  expect(job.sent()).toBeLessThan(1.8)
  await job.grid.remove(job.worker)
  expect(await job.fetch(job.third, 'a', 'b')).toEqual(hashes)
})

test('a result does not travel back to the worker that wrote it', async () => {
  const [grid, directory] = [new Grid(), temporaryDirectory()]
  await grid.add(0)
  grid.settings = { cores: 0 }
  const origin = await grid.add(1)
  let movedBytes = 0
  grid.intercept = async (_from, request, send) => {
    if (!request.url.includes('/folder')) return send(request)
    const { length } = await request.clone().bytes()
    const response = await send(request)
    const answer = await response.clone().bytes()
    movedBytes += length + answer.length
    return response
  }
  const run = 'test -e model || head -c 8000000 /dev/urandom >model; cksum model >>sums'
  writeFileSync(join(directory, 'job.json'), JSON.stringify({ run, stage: { here: true, directory } }))
  for (const _ of [1, 2]) {
    const { context, lines } = terminalAt(origin)
    await submit(context, join(directory, 'job.json'))
    expect(await statusOf(wait(context, [lines[0]!]))).toBe(0)
    await get(context, lines[0]!, [], { to: directory })
  }
  expect(readFileSync(join(directory, 'sums'), 'utf8')).toMatch(/^(\d+ 8000000 model\n)\1$/)
  expect(movedBytes).toBeGreaterThan(0)
  expect(movedBytes).toBeLessThan(1_000_000)
})

test('short output needs no request of its own, and only its owner reads it', async () => {
  const job = await start('echo hi')
  await job.end()
  expect(String(await collect(job.output(job.origin)))).toBe('hi\n')
  await expect(collect(job.output(job.origin, true, OUTSIDER))).rejects.toMatchObject({ code: 'DENIED' })
  expect(job.link.paths.filter((path) => /backups|output/.test(path))).toEqual(['/aem/result-backups/offer'])
})

test.each([
  { at: 'origin', kind: 'sometimes', holders: [true, false], copies: 1 },
  { at: 'third', kind: 'always', holders: [false, true], copies: 1 },
  { at: 'third', kind: 'sometimes', holders: [true, false], copies: 2 },
] as const)(
  'output travels $copies time(s) to a paused reader at $at, which is up $kind',
  async ({ at, kind, holders, copies }) => {
    const job = await start('cat $NOISE; gate')
    job[at].attributes = availabilityAttributes({ kind, share: 1, isStated: true })
    const output = job.output(job[at])
    const first = await take(output, NOISE.length / 2)
    job.open()
    await job.end()
    expect([sha256Of(Buffer.concat([first, await collect(output)])), job.holders()]).toEqual([HASH, holders])
    expect(job.sent()).toBeLessThan(copies + 0.1)
    await job.grid.remove(job.worker)
    expect(sha256Of(await collect(job.output(job.origin, false)))).toBe(HASH)
  },
)

test('output that was rewritten after it had been followed is backed up as it ended', async () => {
  const job = await start('head -c 1000000 /dev/zero; gate')
  const output = job.output(job.origin)
  await take(output, 1_000_000)
  await output.return()
  writeFileSync(globSync(join(job.worker.dataDir, 'units/**/stdout'))[0]!, NOISE)
  job.open()
  await job.end()
  await job.grid.remove(job.worker)
  expect(sha256Of(await collect(job.output(job.origin, false)))).toBe(HASH)
})

test.each(['100MiB', '1MiB'])('only the changes to an input come back, with backups of %s', async (resultBackup) => {
  const job = await start('sed -i 1inew noise; printf 1 | tee a >z', {
    settings: { resultBackup },
    stage: { in: ['noise'] },
  })
  await job.end()
  const contents = ['1', Buffer.concat([Buffer.from('new\n'), NOISE]), '1']
  expect(await job.fetch(job.origin, 'a', 'noise', 'z')).toEqual(contents.map(sha256Of))
  expect(job.sent()).toBeLessThan(0.1)
})

test('a backup is read while it arrives, but not by a node that it was not offered to', async () => {
  const job = await start('gate; cp $NOISE a')
  const [halfway, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  job.link.onBackupData = async () => {
    if (job.sent() < 0.5) return
    halfway.resolve()
    await resumed.promise
  }
  job.open()
  await halfway.promise
  const body = Buffer.from(encode({ unitId: `${job.id}.1.0`, hasInputs: false }))
  const request = new Request('http://node/result-backups/read', { method: 'POST', body })
  expect((await job.worker.surface(request, { via: 'peer', peer: job.third.id })).status).toBe(403)
  const fetch: MemberNode['fetch'] = (url, init) =>
    job.origin.fetch(url, init).finally(() => String(url).endsWith('/results/files') && resumed.resolve())
  expect(await job.fetch({ fetch } as MemberNode, 'a')).toEqual([HASH])
  expect(job.sent()).toBeLessThan(1.1)
})

test('a reader of files continues from the worker if the backup breaks off', async () => {
  const job = await start('gate; cp $NOISE a; printf 1 >z')
  const [halfway, broken] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  job.link.onBackupData = async () => {
    if (job.sent() < 0.5) return
    halfway.resolve()
    await broken.promise
    throw new Error('the link is down')
  }
  job.open()
  await halfway.promise
  let readsCount = 0
  const fetch: MemberNode['fetch'] = async (url, init) => {
    const response = await job.origin.fetch(url, init)
    if (!String(url).includes('/files')) return response
    readsCount++
    const breaker = new TransformStream({
      transform(data, rest) {
        broken.resolve()
        rest.enqueue(data)
      },
    })
    return new Response(response.body!.pipeThrough(breaker), response)
  }
  const reader = { fetch } as MemberNode
  expect(await job.fetch(reader, 'a', 'z')).toEqual([NOISE, '1'].map(sha256Of))
  expect(readsCount).toBe(1)
})

test('the submit node gets the backup if the follower goes away halfway', async () => {
  const job = await start('echo hi; gate; cp $NOISE a')
  job.third.attributes = availabilityAttributes({ kind: 'always', share: 1, isStated: true })
  await take(job.output(job.third), 3)
  job.link.onBackupData = async () => {
    if (job.sent() > 0.5 && job.third.isAlive) await job.grid.remove(job.third)
  }
  job.open()
  await job.end()
  await job.grid.remove(job.worker)
  expect([job.holders(), await job.fetch(job.origin, 'a')]).toEqual([[true, true], [HASH]])
})
