import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readingHeaders, requestJson } from '../../../aem/client/index.ts'
import { consoleActions } from '../../../aem/commands/index.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import type { JobList } from '../../../aem/service/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, OUTSIDER, statusOf, terminalAt, type MemberNode } from '../service/grid.ts'

const fileOf = (name: string, content: string | Buffer): object => ({
  name,
  base64: Buffer.from(content).toString('base64'),
})

/** Sends what the Jobs page would. */
class Page {
  readonly context: CommandContext

  constructor(node: MemberNode, user?: typeof OUTSIDER) {
    this.context = { ...terminalAt(node, user).context, stateDir: temporaryDirectory() }
  }

  call(action: string, body: object): Promise<any> {
    return consoleActions[action]!(
      this.context,
      new Request('http://roost', { method: 'POST', body: JSON.stringify(body) }),
    )
  }

  async submit(content: string | Buffer, rest: object = {}): Promise<[string, string]> {
    return (await this.call('submit', { file: fileOf('job', content), ...rest })).jobs.map(({ id }: any) => id)
  }

  async rerun(body: object): Promise<string> {
    return (await this.call('rerun', { ...body, confirmed: (await this.call('rerun', body)).digest })).id
  }

  /** Waits for the job to end, and reads one of its routes. */
  async read(id: string, path = '/units/0/output', body?: object): Promise<string> {
    await statusOf(wait(this.context, [id]))
    const headers = { ...(await readingHeaders(this.context, id)), 'content-type': 'application/json' }
    const init = { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) }
    return (await this.context.fetch(`http://roost/aem/jobs/${id}${path}`, init)).text()
  }

  list(query = ''): Promise<JobList> {
    return requestJson(this.context, `/jobs?all=true${query}`)
  }
}

test('a submission gets no local file or variable, and its error has the line', async () => {
  const page = new Page(await new Grid().add(0))
  const directory = temporaryDirectory()
  const file = join(directory, 'requirements.txt')
  writeFileSync(file, 'sesame')
  const refused = {
    'run: x\nsecrets: [PATH]': 'enter a value for PATH',
    'run: x\nstage: { in: [package.json] }': 'attach package.json',
    [`run: x\nstage: { here: true, directory: ${directory} }`]: 'local files',
    [`run: x\nstage: { from: { a: "file://${file}" } }`]: 'local files',
    [`run: x\nstage: { upload: { a: "file://${file}" } }`]: 'local files',
    [`run: x\nstage: { out: [a], to: "file://${directory}/" }`]: 'local files',
    [`run: x\neach: { lines: ${file} }`]: 'local files',
    [`run: x\nenv-from: ${file}`]: 'only `roost submit`',
    [`#!/bin/sh\n#SBATCH --nodefile=${file}`]: 'not among the attached files',
    [`executable = /bin/echo\nqueue a from ${file}`]: 'not among the attached files',
  }
  for (const [text, message] of Object.entries(refused))
    await expect
      .soft(page.submit(text), text)
      .rejects.toMatchObject({ line: 2, message: expect.stringContaining(message) })
  await expect(page.submit('run: x', { attachments: [fileOf('../a', '')] })).rejects.toMatchObject({ code: 'USAGE' })
  expect(await page.submit(Buffer.from('\uFEFFrun: x\r\n', 'utf16le'), { dryRun: true })).toEqual([undefined])
  expect(await page.submit('#!/bin/sh\n#SBATCH --test-only\n')).toEqual([undefined])
  expect((await page.list()).jobs).toEqual([])

  const [id] = await page.submit('#!/bin/sh\n#SBATCH --export=ALL,VITEST -o out\necho "[$VITEST]" *\n')
  expect(await page.read(id)).toBe('[] out\n')
})

test('a long script runs with its attachments, and its results can be downloaded singly', async () => {
  const node = await new Grid().add(0)
  const page = new Page(node)
  const attachments = [fileOf('tool', '#!/bin/sh\ncat data >copy; : >empty'), fileOf('data', 'x'.repeat(5e6))]
  const [id] = await page.submit(`#!/bin/sh\n#SBATCH -o log\n./tool; seq 1000\n${'# long\n'.repeat(5_000)}`, {
    attachments,
  })
  await expect(page.read(id, '/units/0/output?backlog=5')).rejects.toMatchObject({ data: { from: 3_888 } })
  expect(await page.read(id, '/units/0/output?backlog=5&from=3888')).toBe('1000\n')
  const { files } = await page.call('results', { id })
  const sizes = await Promise.all(
    files.map(async (file: any) => [file.name, (await page.read(id, '/results/file', file)).length]),
  )
  expect(Object.fromEntries(sizes)).toEqual({ copy: 5e6, empty: 0, log: 3_893 })
  await expect(page.read(id, '/results/file', { ...files[0], name: '../stdout' })).rejects.toMatchObject({
    code: 'RESULTS_UNAVAILABLE',
  })
  for (const action of ['results', 'rerun'])
    await expect(new Page(node, OUTSIDER).call(action, { id })).rejects.toMatchObject({ code: 'DENIED' })
})

test('reruns ask for secrets again, and repair a pipeline step by step', async () => {
  const page = new Page(await new Grid().add(0))
  const [first] = await page.submit('run: echo $VITEST >made; grep good made\nstage: { here: true }', {
    secrets: { VITEST: 'bad' },
  })
  const [second] = await page.submit(`run: cat made\nstage: { here: true }\nafter: "${first}"`)
  await page.read(first)
  await expect(page.rerun({ id: second })).rejects.toThrow('ended as failed')
  await expect(page.rerun({ id: first })).rejects.toThrow('enter a value for VITEST')
  await expect(page.call('rerun', { id: first, confirmed: 'other' })).rejects.toThrow('has changed')
  await page.rerun({ id: first, secrets: { VITEST: 'good' } })
  expect(await page.read(await page.rerun({ id: second }))).toBe('good\n')
})

test('a repeat with a key returns the same job, and only a first try cancels a partly submitted file', async () => {
  const page = new Page(await new Grid().add(0))
  const [id] = await page.submit('run: x\nhold: true', { key: 'a', isNewKey: true })
  const rerunId = await page.rerun({ id, key: 'b', isNewKey: true })
  expect(await page.rerun({ id, key: 'b' })).toBe(rerunId)
  for (const [key, isNewKey] of [
    ['first', true],
    ['retry', false],
  ] as const) {
    const file = `jobs: [{ name: ${key}, run: x, hold: true }, { run: x, queue: absent }]`
    await expect(page.submit(file, { key, isNewKey })).rejects.toThrow('absent')
  }
  const { jobs } = await page.list()
  expect(jobs).toHaveLength(4)
  expect(Object.fromEntries(jobs.map(({ name, status }) => [name, status]))).toMatchObject({
    first: expect.stringMatching(/^cancel/),
    retry: 'held',
  })
})

test('the job list has details on request, and says when it is cut', async () => {
  const page = new Page(await new Grid().add(0))
  const [array, next] = await page.submit(
    'jobs: [{ name: a, run: x, array: 1-9, hold: true }, { run: x, after: a }, { run: x, hold: true }]',
  )
  const { jobs } = await page.list('&linked=true&details=true')
  expect(Object.fromEntries(jobs.map(({ id, elements, after }) => [id, elements ?? after]))).toEqual({
    [array]: { queued: 9 },
    [next]: [{ job: array, on: 'done' }],
  })
  expect(await page.list('&limit=2')).toMatchObject({ isWhole: false, jobs: { length: 2 } })
  expect((await page.list()).jobs.filter((job) => job.after ?? job.elements ?? job.nodes)).toEqual([])
})
