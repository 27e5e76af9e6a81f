import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { findEnvironmentTools } from '../../../aem/execution/environments/tools.ts'
import { isolators } from '../../aem/execution/isolators.ts'
import { makeLayout, writeTree } from '../../aem/execution/layout.ts'
import { makeMinimalRoot } from '../../aem/execution/minimal-root.ts'
import { leaksOf } from '../../support/leaks.ts'
import { NO_ISOLATION, until, type Machine, type Outcome } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'
import { writeSourcePackage, writeWheel } from '../../support/python-packages.ts'
import { hasRegistry, REGISTRY_AUTH, REGISTRY_PASSWORD, startRegistry, type Registry } from '../../support/registry.ts'

const tools = findEnvironmentTools(process.env)
const ON_WORKER = ['--where', 'Name == "n2"']
const BUILT = 'roost: built the environment'

const machines: Machine[] = []
let user: Machine
let worker: Member

beforeAll(async () => {
  const network = Object.entries(process.env).filter(([name]) => /^SSL_CERT_|_PROXY$/i.test(name))
  const settings = { ...(Object.fromEntries(network) as Record<string, string>), UV_OFFLINE: '1' }
  // The builds use this host's package settings and the test's files.
  ;[{ machine: user }, worker] = (await gridOf(2, machines, settings, { all: NO_ISOLATION })) as [Member, Member]
})
afterAll(async () => {
  for (const machine of machines) await machine.end()
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

const at = (path: string): string => join(user.home, path)
const runIn = (file: string, command: string, ...options: string[]): Promise<Outcome> =>
  user.run('run', '--env-from', file, ...options, '--', command)

function expectOutput(outcome: Outcome, stdout: string, note = ''): void {
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout, stderr: expect.stringContaining(note) })
}

describe.runIf(tools.size === 2 && isolators.length > 0)('--env-from', () => {
  test('builds once, prefers the node that has the environment, and builds again if a wheel changes', async () => {
    writeTree(at('a b'), {
      'requirements.txt': '-r more/base.txt\r\n',
      'more/base.txt': '--no-index\n-f ../wheels\nhello',
    })
    writeWheel(at('a b/wheels'), 'hello', 'one')
    const file = 'a b/requirements.txt'
    expectOutput(await runIn(file, 'python -m hello; ls -A', ...ON_WORKER), 'one\n', BUILT)
    await until('it is advertised', async () =>
      (await user.run('find', 'size(CachedEnvironments) > 0')).stdout.includes('n2'),
    )
    for (let round = 0; round < 3; round++) {
      const again = await runIn(file, 'echo $ROOST_NODE')
      expectOutput(again, `${worker.id}\n`)
      expect(again.stderr).not.toContain(BUILT)
    }
    writeWheel(at('a b/wheels'), 'hello', 'two', 8 * 1024 ** 2)
    expectOutput(await runIn(file, 'python -m hello', ...ON_WORKER), 'two\n', BUILT)
  })

  test("installs a project's dependencies, with or without a lock file, and imports its code from the folder", async () => {
    const sources = '[tool.uv.sources]\nhello = { path = "dist/hello-1.0-py3-none-any.whl" }\n'
    writeTree(at('project'), {
      'pyproject.toml': `[project]\nname = "app"\nversion = "1"\nreadme = "README"\ndependencies = ["hello"]\n${sources}`,
      'src/app.py': 'import hello',
      '.gitignore': 'dist',
      'job.yaml': JSON.stringify({
        run: 'python -Bm app',
        'env-from': 'pyproject.toml',
        stage: { here: true, directory: at('project') },
        isolate: true,
      }),
    })
    writeWheel(at('project/dist'), 'hello', 'project')
    expectOutput(await runIn('project/pyproject.toml', 'python -m hello'), 'project\n', BUILT)
    execFileSync(tools.get('uv')!, ['lock', '--quiet'], { cwd: at('project'), env: user.env })
    const { id } = await user.json('submit', 'project/job.yaml')
    expectOutput(await user.run('logs', '--follow', id), 'project\n', BUILT)
  })

  test('builds and activates a conda environment', async () => {
    writeFileSync(
      at('environment.YML'),
      'channels: [conda-forge]\ndependencies: [tzdata]\nvariables: { COLOUR: red }\n',
    )
    const command = 'test -e "$CONDA_PREFIX/share/zoneinfo/UTC" && echo $COLOUR'
    expectOutput(await runIn('environment.YML', command, '--isolate', '--network'), 'red\n', BUILT)
  })

  test("shows the tool's error, also in the job's log", async () => {
    writeFileSync(at('typo.txt'), '--no-index\nnmupy\n')
    const failed = await runIn('typo.txt', 'true')
    expect(failed).toMatchObject({ status: 126, stderr: expect.stringMatching(/cannot build .* typo.txt: .*nmupy/) })
    expect((await user.run('logs', '@last')).stderr).toContain('nmupy')
  })

  test('shows progress, and starts over if the daemon is killed during a build', async () => {
    writeFileSync(at('hold'), '')
    writeSourcePackage(at('slow'), `while [ -e ${at('hold')} ]; do sleep 0.1; done; echo slow`)
    writeFileSync(at('slow.txt'), '-e ./slow\n')
    const cache = join(worker.machine.dataDir, 'plugins/aem/environments')
    let progress = ''
    const running = user.runWith(
      { onSpawn: ({ stderr }) => void stderr!.on('data', (text: string) => (progress += text)) },
      ...['run', '--env-from', 'slow.txt', ...ON_WORKER, '--', 'python -m built'],
    )
    await until('progress is shown', () => progress.includes('building the environment from slow.txt: '))
    const unfinished = readdirSync(cache).find((name) => !existsSync(join(cache, name, 'environment.json')))!
    await worker.machine.kill(worker.daemon)
    worker.daemon = await worker.machine.up()
    await until('the first build is removed', () => !existsSync(join(cache, unfinished)))
    rmSync(at('hold'))
    expectOutput(await running, 'slow\n', BUILT)
  })
})

describe.runIf(hasRegistry && isolators.length > 0)('--container docker://', () => {
  let registry: Registry
  const image = (name: string): string => `docker://${registry.host}/${name}`
  const runOn = (name: string, ...options: string[]): Promise<Outcome> =>
    user.run(
      'run',
      '--container',
      image(name),
      ...ON_WORKER,
      ...options,
      '--',
      'cat /word; echo " $SET${TOKEN:+ secret}"',
    )
  const layout = (word: string, platform = {}): string =>
    makeLayout(at(`images/${word}`), [at('images/base'), writeTree(at(`images/${word}.top`), { word })], {
      env: ['SET=set'],
      ...platform,
    })

  beforeAll(async () => {
    mkdirSync(at('images'))
    makeMinimalRoot(at('images/base'))
    registry = await startRegistry(at('registry'))
    await registry.push('app', 'latest', [layout('foreign', { architecture: 's390x' }), layout('one')])
    await registry.push('private/app', 'v1', [layout('private')])
  })
  afterAll(() => registry.stop())

  test("pulls this platform's image once, and shares layers with other images", async () => {
    const first = await runOn('app', '--array', '1-3')
    expect(first.stdout.match(/one/g), first.stderr).toHaveLength(3)
    const counts = [...first.stderr.matchAll(/pulled (\d) of 2 layers/g)].map(([, count]) => Number(count))
    expect(counts.reduce((sum, count) => sum + count)).toBe(2)
    await registry.push('other', 'v2', [layout('two')])
    expectOutput(await runOn('other:v2'), 'two set\n', 'pulled 1 of 2 layers')
  })

  test('runs the image that the tag named at submission', async () => {
    const digest = await registry.push('moving', 'latest', [layout('old')])
    writeFileSync(at('held.json'), JSON.stringify({ run: 'cat /word', container: image('moving'), hold: true }))
    const { id } = await user.json('submit', 'held.json')
    await registry.push('moving', 'latest', [layout('new')])
    await user.json('release', id)
    expectOutput(await user.run('logs', '--follow', id), 'old')
    expect((await user.run('show', id)).stdout).toContain(image(`moving:latest@${digest}`))
  })

  test.each([
    ['app:latst', /app has no tag latst.*did you mean `latest`/s],
    ['ap', /ap was not found on/],
    ['private/app:v1', /requires a login.*docker login/s],
  ])('explains why %s cannot be used', async (name, message) => {
    expect(await runOn(name)).toMatchObject({ status: 1, stderr: expect.stringMatching(message) })
  })

  test("pulls a private image with Docker's login, which is on no node's disk and serves no other member", async () => {
    writeTree(at('.docker'), { 'config.json': JSON.stringify({ auths: { [registry.host]: { auth: REGISTRY_AUTH } } }) })
    const token = (user.env['TOKEN'] = 'Jb6wQ1zNe8Ty')
    expect(await runOn('private/app:v1')).toMatchObject({ status: 2, stderr: expect.stringContaining('is private') })
    expectOutput(
      await runOn('private/app:v1', '--with-registry-auth', '--secret', 'TOKEN'),
      'private set secret\n',
      'login is sent',
    )
    for (const value of [token, REGISTRY_PASSWORD, REGISTRY_AUTH])
      expect(leaksOf(value, [user.dataDir, worker.machine.dataDir])).toEqual([])
    const { container } = (await user.json('show', '@last')).description
    const other = await worker.machine.run('run', '--container', container, ...ON_WORKER, '--', 'cat /word')
    expect(other).toMatchObject({ status: 1, stdout: '' })
    expect((await runOn('app')).stderr).not.toContain('login is sent')
  })
})
