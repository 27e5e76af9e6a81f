import { execFile } from 'node:child_process'
import {
  globSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { connect } from '../../../../client.ts'
import { killDaemon, startGrid, stopGrid } from '../../../../node/dev/index.ts'
import { ENTRY } from '../../../support/entry.ts'
import { until, type Outcome } from '../../../support/machine.ts'
import { folderWith, noise } from './fixture.ts'

const home = realpathSync(mkdtempSync(join(tmpdir(), 'roost-folders-')))
const [grid, shared] = [join(home, 'grid'), join(home, 'shared')]
const env = { PATH: process.env['PATH'], HOME: home, ROOST_DEV_DIR: grid }
const tools = {
  entry: ENTRY,
  env,
  settings: { plugins: { aem: { shared } } },
  signal: new AbortController().signal,
  progress: () => {},
}
const clientAt = (node: number) => connect({ dataDir: join(grid, String(node)), userDir: join(grid, 'user') })

function roost(cwd: string, ...args: string[]): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [ENTRY, ...args], { cwd, env }, (_, stdout, stderr) =>
      resolve({ status: child.exitCode, stdout, stderr }),
    )
    child.stdin!.end()
  })
}

beforeAll(async () => {
  vi.stubEnv('XDG_CACHE_HOME', join(home, '.cache'))
  await startGrid(grid, 3, tools)
  const client = await clientAt(1)
  const { id } = await client.submit({ run: 'true', nodes: 3 })
  await until('all nodes run jobs and replicate the log', async () => {
    const { state, copies } = (await (await client.fetch(`/aem/jobs/${id}`)).json()) as {
      state: string
      copies: number
    }
    return state === 'done' && copies === 3
  })
}, 120_000)

afterAll(async () => {
  await stopGrid(grid, tools)
  rmSync(home, { recursive: true, force: true })
})

test('--here sends only what changed, and the node reuses its copy of the rest', async () => {
  const folder = folderWith({ big: Buffer.alloc(17 * 1024 ** 2, 1), a: 'one\n', 'x.log': '', '.gitignore': '*.log' })
  const command = [
    'run',
    '--here',
    '--where',
    'Name == "dev-2"',
    '--',
    'touch ~/litter; echo * $ROOST_SUBMIT_DIR; cat a; stat -c "%i %z" big',
  ]
  const first = await roost(folder, ...command)
  expect(first).toMatchObject({ status: 0, stdout: expect.stringContaining(`a big ${folder}\none\n`) })
  expect(first.stderr).toContain('not sent (.gitignore, .roostignore): x.log')
  writeFileSync(join(folder, 'a'), 'two\n')
  const second = await roost(folder, '--verbose', ...command)
  expect(second.stderr).toContain('3 files, 17.0 MiB (4 B new)')
  expect(second.stdout).toBe(first.stdout.replace('\none\n', '\ntwo\n'))
  expect((await roost(folder, 'show', '@last')).stdout).toContain(`${folder} (3 files`)
})

test('ignored data and credentials stay behind and unchanged, and are named first if the job fails', async () => {
  const folder = folderWith({ '.gitignore': 'data/\nout/', 'data/a': 'mine', 'out/': '', '.env': 'mine' })
  const leftOut = { directories: ['data/'], credentials: expect.arrayContaining(['.env']) }
  const causes = /may have failed .*: data\/; .*--in DIR.*\n.*may have failed .*: \.env; .*--in FILE/
  const failed = await roost(folder, 'run', '--here', 'ls data; mkdir data; echo job >.env; exit 3')
  expect(failed.stderr).toMatch(new RegExp(`${causes.source}[^]*job \\w+ failed`))
  for (const command of ['wait', 'show', 'get']) expect((await roost(folder, command, '@last')).stderr).toMatch(causes)
  expect(['data/a', '.env'].map((name) => readFileSync(join(folder, name), 'utf8'))).toEqual(['mine', 'mine'])

  expect(JSON.parse((await roost(folder, 'run', '--here', '--json', 'true')).stdout)).toMatchObject({ leftOut })
  const second = await roost(folder, 'run', '--here', '--in', '.env', '--', 'echo *; cat .env')
  expect(second).toMatchObject({ status: 0, stdout: 'out\nmine' })
  expect(second.stderr).not.toContain('may have failed')
  const { warnings } = await (await clientAt(1)).submit({ run: 'true', stage: { here: true } }, { directory: folder })
  expect(warnings.join()).toMatch(/data\/.*credentials.*\.env/)
})

test('a link out of the folder is named if the job fails', async () => {
  const folder = folderWith({ a: '' })
  symlinkSync('../absent', join(folder, 'data'))
  const { stderr } = await roost(folder, 'run', '--here', 'ls data/')
  expect(stderr).toMatch(/may have failed .*outside the folder\): data; .*--in LINK/)
})

test('a credential that only a pattern matches stays behind, also as an item', async () => {
  const folder = folderWith({ 'conf/a': 'a', 'conf/id_rsa': 'key' })
  expect(await roost(folder, 'run', '--in', 'conf/*', '--', 'ls conf')).toMatchObject({ status: 0, stdout: 'a\n' })
  const each = await roost(folder, 'run', '--each', 'conf/*', '--own-input', '--', 'cat {}')
  expect(each).toMatchObject({ status: 1, stdout: expect.not.stringContaining('key') })
  expect(each.stderr).toMatch(/may have failed .*conf\/id_rsa/)
})

test('a line that is inserted into a large file costs one chunk, and reaches every node', async () => {
  const rows = noise(2 * 1024 ** 2).toString('hex')
  const folder = folderWith({ table: rows })
  expect(await roost(folder, 'run', '--here', 'true')).toMatchObject({ status: 0 })
  writeFileSync(join(folder, 'table'), `id\n${rows}`)
  const { stdout, stderr } = await roost(folder, 'run', '--verbose', '--here', '--nodes', '3', 'sha256sum table')
  expect(stderr).toMatch(/4.0 MiB \([\d.]+ KiB new\)/)
  expect(stdout.match(/\w{64}/g)).toEqual(Array(3).fill(sha256Of(`id\n${rows}`)))
})

test.each([['.'], ['data/'], ['data/*.csv'], ['data/a.csv', 'data/b.csv']])('--in takes %s', async (...inputs) => {
  const folder = folderWith({ 'data/a.csv': 'a', 'data/b.csv': 'b' })
  expect(await roost(folder, 'run', '--in', ...inputs, '--', 'cat data/*')).toMatchObject({ status: 0, stdout: 'ab' })
  const { description } = JSON.parse((await roost(folder, 'show', '@last', '--json')).stdout)
  expect('snapshot' in description.stage).toBe(inputs.length === 1)
})

test('without a terminal, refuses a home directory and a large folder unless told to send them', async () => {
  const large = folderWith({ huge: '' })
  truncateSync(join(large, 'huge'), 9 * 1024 ** 3)
  expect(await roost(large, 'run', '--here', 'true')).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/9.0 GiB to send.*--yes/s),
  })
  expect(await roost(home, 'run', '--here', 'true')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('is your home directory'),
  })
  expect(await roost(home, 'run', '--here', '--yes', 'test -d grid && find . -name "*.key"')).toMatchObject({
    status: 0,
    stdout: '',
  })
})

test('runs in place on a shared file system, unless a copy is requested', async () => {
  const folder = folderWith({ a: 'only on the shared disk' }, join(shared, 'project'))
  expect(await roost(folder, 'run', '--here', 'pwd; cp a b')).toMatchObject({ status: 0, stdout: `${folder}\n` })
  expect(globSync(`${grid}/**/${sha256Of(readFileSync(join(folder, 'b')))}`)).toEqual([])
  expect(await roost(folder, 'run', '--copy', 'cmp a b && pwd')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining(grid),
  })
})

test('a Slurm script runs in place on a shared file system', async () => {
  const folder = folderWith(
    { 'job.sh': '#!/bin/sh\n#SBATCH -o out\necho $SLURM_SUBMIT_DIR; srun pwd\n' },
    join(shared, 'slurm'),
  )
  expect(await roost(folder, 'submit', '--wait', 'job.sh')).toMatchObject({ status: 0 })
  expect(readFileSync(join(folder, 'out'), 'utf8')).toBe(`${folder}\n${folder}\n`)
  expect(await roost(folder, 'logs', '@last')).toMatchObject({ status: 0, stdout: `${folder}\n${folder}\n` })
  expect(await roost(folder, 'get', '@last')).toMatchObject({ status: 0 })
})

test('a job from the client library gets its folder after the submit node is lost', async () => {
  const directory = folderWith({ 'data/a': 'survives', 'data/large': Buffer.alloc(17 * 1024 ** 2, 2) })
  const holders = (): string[] => globSync(`*/**/folders/*/chunks/*/${sha256Of('survives')}`, { cwd: grid })
  const job = { run: 'grep survives data/a', nodes: 2, hold: true, stage: { in: ['data'] } }
  const { id } = await (await clientAt(1)).submit(job, { directory })
  expect(holders()).toHaveLength(2)
  await killDaemon(grid, 1)
  await until('the last replica has the folder too', () => holders().length === 3)
  const client = await clientAt(2)
  await until('another node controls the job', () => client.wish('release', id).then(Boolean, () => false))
  const events = await (await client.fetch(`/aem/jobs/${id}/events?from=1&follow=true`)).text()
  expect(JSON.parse(events.trim().split('\n').at(-1)!)).toMatchObject({ state: 'done' })
}, 180_000)
