import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { packageDirectories } from '../scripts/build/vendor.ts'
import { casePath } from './sim/cases.ts'
import { NEEDS_CASES } from './support/cases.ts'

// Installs roost as a new user would: with an ordinary account, an empty npm cache and the system's Node.js.

const ROOT = join(import.meta.dirname, '..')
const INSTALL_MS_MAX = 900_000
/** The account to use if the tests run as root. */
const NOBODY = process.getuid!() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

const machines = casePath('machines/grid5000-2026.csv')
const queries = casePath('machines/range-queries-2026.jsonl')

const home = mkdtempSync(join(tmpdir(), 'roost-package-'))
const checkout = join(home, 'checkout')
/** The folder in which roost is installed from git. */
const app = join(home, 'app')
const installed = join(app, 'node_modules/roost-grid')
const executable = join(app, 'node_modules/.bin/roost')

const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|ROOST_|XDG_|GIT_|NODE(_ENV)?$)/.test(name)),
  ),
  PATH: process.env['PATH']!.split(delimiter)
    .filter((dir) => !dir.includes('node_modules'))
    .join(delimiter),
  HOME: home,
  TMPDIR: home,
  ROOST_DEV_DIR: join(home, 'dev'),
  npm_config_registry: execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim(),
  npm_config_audit: 'false',
  npm_config_prefer_offline: 'true',
  npm_config_update_notifier: 'false',
}

/** Runs a command as the ordinary user. Rejects if it fails. */
function run(cwd: string, program: string, ...args: string[]): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)(program, args, { cwd, env, maxBuffer: Infinity, ...NOBODY })
}

async function roost(...args: string[]): Promise<string> {
  return (await run(app, executable, ...args)).stdout
}

/** Runs `npm install`. On Node.js 20 it may warn about the engines of bundled libraries, whose installed copies are never loaded. */
async function install(cwd: string, ...args: string[]): Promise<void> {
  const { stderr } = await run(cwd, 'npm', 'install', ...args)
  const warned = [...stderr.matchAll(/EBADENGINE +package: '(.+)@/g)].map(([, name]) => name!)
  const loaded = ['node_modules/roost-grid', ...packageDirectories()]
  expect(warned.filter((name) => loaded.includes(`node_modules/${name}`))).toEqual([])
}

beforeAll(async () => {
  // The repository is made from the working tree, so that uncommitted changes are tested too.
  const files = execFileSync('git', ['ls-files', '-coz', '--exclude-standard'], { cwd: ROOT, encoding: 'utf8' })
  for (const file of files.split('\0'))
    if (file !== '' && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(checkout, file))
  for (const dir of ['app', 'local']) {
    mkdirSync(join(home, dir))
    writeFileSync(join(home, dir, 'package.json'), '{ "type": "module" }')
  }
  if (NOBODY) execFileSync('chown', ['-R', `${NOBODY.uid}:${NOBODY.gid}`, home])
  await run(checkout, 'sh', '-ec', 'git init; git add -A; git -c user.name=test -c user.email= commit -m test')
  await install(app, `git+file://${checkout}`, `@libp2p/tcp@${manifest.devDependencies['@libp2p/tcp']}`)
}, INSTALL_MS_MAX)
afterAll(() => rmSync(home, { recursive: true, force: true }))

test('prints its version through npx', async () => {
  expect((await run(app, 'npx', '--no-install', 'roost', '--version')).stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
})

test('knows the commit that it was installed from, and includes the changelog', async () => {
  const commit = (await run(checkout, 'git', 'rev-parse', 'HEAD')).stdout.slice(0, 8)
  expect(await roost('--version', '--verbose')).toBe(`${manifest.version} (commit ${commit})\n`)
  expect(existsSync(join(installed, 'CHANGELOG.md'))).toBe(true)
})

test('evaluates an expression and lists the commands of its plugins', async () => {
  expect(await roost('expr', '2 + 3')).toBe('5\n')
  expect(await roost('help')).toContain('submit')
})

test('includes the simulator', async () => {
  expect(JSON.parse(await roost('sim', 'run', 'smoke', '--nodes', '20', '--codec', '--json'))).toMatchObject({
    nodes: 20,
  })
})

test('simulates the directory in a worker thread', async () => {
  const args = ['--nodes', '8', '--cycles', '2', '--lookups', '4', '--seed', '1', '--json']
  expect(JSON.parse(await roost('sim', 'run', 'directory', ...args))).toMatchObject({ directory: { successShare: 1 } })
})

test("runs a user's protocol and scenario from the command line and from a script", async () => {
  await run(app, 'cp', '-r', join(installed, 'examples/sim'), 'study')
  const args = ['study/outage.mjs', '--protocol', 'study/flood.mjs', '--nodes', '20', '--seed', '1', '--json']
  expect(JSON.parse(await roost('sim', 'run', ...args))).toMatchObject({ selection: { wrong: 0 }, outage: {} })
  for (const node of ['node', 'node_modules/.bin/node'])
    expect((await run(app, node, 'study/compare.mjs')).stdout).toMatch(/^flood: recall \d/m)
})

test("answers real queries on simulated Grid'5000 machines", NEEDS_CASES, () => {
  const args = [
    '--nodes',
    '100',
    '--seed',
    '1',
    '--cycles',
    '2',
    '--population',
    machines!,
    '--queries',
    queries!,
    '--json',
  ]
  // Runs as the current user, because the ordinary account may not be able to read the input files.
  const report = execFileSync(executable, ['sim', 'run', 'selection', ...args], { cwd: app, env, encoding: 'utf8' })
  expect(JSON.parse(report)).toMatchObject({ nodes: 100, selection: { satisfied: 1, wrong: 0 } })
})

test('has the prebuilt binary that mounts need', async () => {
  const script = `require('@koromix/koffi-linux-${process.arch}'); typeof require('koffi').node.poll`
  expect((await run(installed, join(app, 'node_modules/.bin/node'), '--print', script)).stdout).toBe('function\n')
})

test('every bundled package loads', async () => {
  const script = 'for (const file of process.argv.slice(1)) await import(`./${file}`); console.log("loaded")'
  const vendor = join(installed, 'dist/vendor')
  const files = ['reflect-metadata.js', ...readdirSync(vendor).filter((name) => name.endsWith('.js'))]
  expect((await run(vendor, join(app, 'node_modules/.bin/node'), '--eval', script, ...files)).stdout).toBe('loaded\n')
})

test('ships complete types for the client, the simulator and the plugin contract', () => {
  writeFileSync(
    join(app, 'typed.ts'),
    `import type { CommandModule } from 'roost-grid'
    import { connect } from 'roost-grid/client'
    import { defineProtocol } from 'roost-grid/sim'
    // @ts-expect-error: setup must return startNode
    defineProtocol({ name: 'mine', setup: () => ({}) })
    const status = await (await (await connect()).core.status.$get()).json()
    // @ts-expect-error: a name is a string
    export const name: number = status.name
    // @ts-expect-error: commander has no such method
    export const commands: CommandModule = { register: (program) => program.missing() }`,
  )
  expectValidTypes('typed.ts')
})

test("finds resources among 30 nodes of an application's own libp2p", async () => {
  expect(
    readFileSync(join(installed, 'dist/discovery.js'), 'utf8')
      .match(/(?<=^import .*").+(?=";$)/gm)
      ?.sort(),
  ).toEqual([
    '@libp2p/interface',
    '@libp2p/peer-id',
    '@multiformats/multiaddr',
    '@noble/curves/ed25519.js',
    '@noble/hashes/sha2.js',
  ])
  await run(app, 'cp', join(checkout, 'test/package/discovery.ts'), '.')
  expectValidTypes('--skipLibCheck', 'discovery.ts')
  expect((await run(app, 'node_modules/.bin/node', 'discovery.ts')).stdout).toMatch(/passed\n$/)
})

test('runs the example plugin from a path, with its command, routes and replicated state', async () => {
  await run(app, 'cp', '-r', join(installed, 'examples/plugin'), 'tally')
  expectValidTypes('--allowJs', '--checkJs', 'tally/index.js')
  await run(app, 'cp', join(checkout, 'test/package/plugin.ts'), '.')
  expect((await run(app, 'node_modules/.bin/node', 'plugin.ts')).stdout).toBe('passed\n')
})

function expectValidTypes(...args: string[]): void {
  const flags = [
    '--noEmit',
    '--strict',
    '--module',
    'nodenext',
    '--target',
    'esnext',
    '--types',
    'node',
    '--typeRoots',
    join(ROOT, 'node_modules/@types'),
  ]
  const { status, stdout } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), [...flags, ...args], {
    cwd: app,
    encoding: 'utf8',
  })
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
}

describe('with a daemon', () => {
  beforeAll(() => roost('dev', 'up', '-n', '1'))
  afterAll(() => roost('dev', 'down'))

  test("runs a job without loading the daemon's packages", async () => {
    const { stdout, stderr } = await run(app, 'env', 'NODE_DEBUG=esm', executable, 'run', '--', 'echo', 'built')
    expect(stdout).toBe('built\n')
    expect(stderr).toMatch(/roost-grid\/dist\/command-/)
    expect(stderr).not.toContain('dist/vendor/')
    expect(new Set(stderr.match(/(?<=node_modules\/)[@\w-]+(?=\/.+\.js)/g))).toEqual(new Set(['roost-grid']))
  })

  test('serves the web console with its script, styles and icon', async () => {
    const link = (await roost('ui', '--print')).trim()
    const assets = (await (await fetch(link)).text()).match(/\/assets\/[\w.-]+/g) ?? []
    const responses = await Promise.all(assets.map((path) => fetch(new URL(path, link))))
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200])
  })

  test('enforces a policy and stores a file', async () => {
    await roost('vo', 'policy', 'set', 'node_modules/roost-grid/examples/policy.cedar')
    await expect(roost('fs', 'mk', 'home')).rejects.toThrow('100 GiB at most')
    await roost('fs', 'mk', 'home', '--quota', '1GiB')
    await roost('fs', 'put', 'package.json', 'home:/')
    expect(await roost('fs', 'cat', 'home:/package.json')).toContain('roost-grid')
    await roost('vo', 'policy', 'clear')
  })

  test.each(['node', 'node_modules/.bin/node'])(
    'a program run by %s submits a job through the client',
    async (node) => {
      writeFileSync(
        join(app, 'program.js'),
        `import 'roost-grid'
      import { connect } from 'roost-grid/client'
      const client = await connect({ dataDir: '../dev/1', userDir: '../dev/user' })
      process.stdout.write((await client.submit({ run: 'echo from the client' })).id)`,
      )
      const { stdout: id } = await run(app, node, 'program.js')
      expect(await roost('logs', '-f', id)).toBe('from the client\n')
    },
  )

  test('a program run by the system Node.js sends a folder through the client', async () => {
    writeFileSync(
      join(app, 'folder.js'),
      `import { connect } from 'roost-grid/client'
      const client = await connect({ dataDir: '../dev/1', userDir: '../dev/user' })
      const data = 'node_modules/roost-grid/examples/regression/data'
      process.stdout.write((await client.submit({ run: ['ls', data], stage: { in: [data] } })).id)`,
    )
    const { stdout: id } = await run(app, 'node', 'folder.js')
    expect(await roost('logs', '-f', id)).toBe('curved.csv\nleverage.csv\nlinear.csv\noutlier.csv\n')
  })

  test("doctor reports that other members' jobs are isolated", async () => {
    expect(await roost('doctor')).toContain("other members' jobs are isolated with")
  })
})

test('passes its demo', async () => {
  const output = await roost('dev', 'demo')
  expect(output).toContain(': correct')
  expect(output).toContain('demo passed; the grid is stopped')
})

test('installs from a tarball, locally and globally', async () => {
  // npm made the installed copy by packing the checkout, so archiving it saves a second build.
  await run(home, 'tar', '-czf', 'roost.tgz', '-C', join(app, 'node_modules'), 'roost-grid')
  await install(join(home, 'local'), join(home, 'roost.tgz'))
  await install(home, '--global', '--prefix', 'global', join(home, 'roost.tgz'))
  for (const program of ['local/node_modules/.bin/roost', 'global/bin/roost']) {
    await run(home, program, 'dev', 'up', '-n', '1')
    try {
      expect((await run(home, program, 'run', 'echo installed')).stdout).toBe('installed\n')
    } finally {
      await run(home, program, 'dev', 'down')
    }
  }
})

test('contains only the files that are meant to be published', () => {
  // npm nests a dependency here if the application has another version of it. The package itself bundles none.
  expect(Object.keys(manifest).filter((key) => key.startsWith('bundle'))).toEqual([])
  const files = readdirSync(installed, { recursive: true, encoding: 'utf8' }).filter(
    (path) => !path.startsWith('node_modules/'),
  )
  expect(files).toEqual(
    expect.arrayContaining([
      'dist/roost.js',
      'dist/THIRD-PARTY-LICENSES',
      'dist/vendor/THIRD-PARTY-LICENSES',
      'dist/web/THIRD-PARTY-LICENSES',
      'examples/wordcount.yaml',
      'examples/mariner.txt',
      'examples/regression/data/linear.csv',
    ]),
  )
  expect(files.filter((path) => /^(test|bench|scripts|\.)|^dist\/\.|tsbuild|\.test\./.test(path))).toEqual([])
  expect(files.filter((path) => path.endsWith('.ts') && !path.endsWith('.d.ts'))).toEqual([])
})

test.each([
  ['cpp', 'CMakeLists.txt'],
  ['java', 'src/main/java/module-info.java'],
])('has the %s library at its released path', async (language, file) => {
  expect(await roost('sdk', language)).toBe(`${installed}/sdk/${language}\n`)
  expect(existsSync(join(installed, 'sdk', language, file))).toBe(true)
})
