import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'

/** What people get from the registry: built, packed, installed into an empty folder, run with the Node.js that it brings. */

const root = join(import.meta.dirname, '..')
const INSTALL_MS_MAX = 300_000
/** What is in a checkout beside its sources. */
const UNTRACKED = ['.git', 'dist', 'node_modules']
let folder: string
/** A copy, since a build begins by removing `dist`, from which other tests run. */
let checkout: string

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'roost-package-'))
  const run = (command: string, args: string[], cwd: string): void =>
    void execFileSync(command, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] })
  checkout = join(folder, 'checkout')
  cpSync(root, checkout, { recursive: true, filter: (path) => !UNTRACKED.includes(relative(root, path)) })
  symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'))
  run('npm', ['pack', '--pack-destination', folder], checkout)
  const tarball = readdirSync(folder).find((name) => name.endsWith('.tgz'))
  mkdirSync(join(folder, 'app'))
  run('npm', ['init', '-y'], join(folder, 'app'))
  run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', join(folder, tarball!)], join(folder, 'app'))
}, INSTALL_MS_MAX)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function npxRoost(...args: string[]): string {
  return execFileSync('npx', ['--no-install', 'roost', ...args], { cwd: join(folder, 'app'), encoding: 'utf8' })
}

test('says its version', () => {
  expect(npxRoost('--version')).toMatch(/^\d+\.\d+\.\d+\n$/)
})

test('evaluates an expression, and knows the commands of its plugins', () => {
  expect(npxRoost('expr', '2 + 3')).toBe('5\n')
  expect(npxRoost('help')).toContain('submit')
})

test('has the simulator', () => {
  expect(JSON.parse(npxRoost('sim', 'run', 'smoke', '--nodes', '20', '--codec', '--json'))).toMatchObject({ nodes: 20 })
})

test('has a client for programs', () => {
  const script = "import('roost-grid/client').then(({ connect }) => console.log(typeof connect))"
  expect(
    execFileSync('npx', ['--no-install', 'node', '--eval', script], { cwd: join(folder, 'app'), encoding: 'utf8' }),
  ).toBe('function\n')
})

test('starts a daemon, runs a job without loading what the daemon needs, and keeps a file', () => {
  const env = { ...process.env, ROOST_DEV_DIR: join(folder, 'dev') }
  const options = { cwd: join(folder, 'app'), env, encoding: 'utf8' } as const
  const roost = (...args: string[]): string => execFileSync('npx', ['--no-install', 'roost', ...args], options)
  roost('dev', 'up', '-n', '1')
  try {
    const telling = { ...options, env: { ...env, NODE_DEBUG: 'esm' }, maxBuffer: Infinity }
    const { stdout, stderr } = spawnSync('node_modules/.bin/roost', ['run', '--', 'echo', 'built'], telling)
    expect(stdout).toBe('built\n')
    expect(stderr).toMatch(/roost-grid\/dist\/command-/)
    expect(new Set(stderr.match(/(?<=node_modules\/)[@\w-]+(?=\/.+\.js)/g))).toEqual(new Set(['roost-grid']))
    roost('vo', 'policy', 'set', 'node_modules/roost-grid/examples/policy.cedar')
    expect(() => roost('fs', 'mk', 'home')).toThrow('100 GiB at most')
    roost('fs', 'mk', 'home', '--quota', '1GiB')
    roost('fs', 'put', 'package.json', 'home:/')
    expect(roost('fs', 'cat', 'home:/package.json')).toContain('roost-grid')
  } finally {
    roost('dev', 'down')
  }
})

test('demonstrates itself', () => {
  const output = npxRoost('dev', 'demo')
  expect(output).toContain(': right')
  expect(output).toContain('stopped; all of it happened')
})

test('holds what is meant to be published and nothing else', () => {
  const listed = JSON.parse(
    execFileSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], { cwd: checkout, encoding: 'utf8' }),
  )
  const files = (listed[0] ?? Object.values(listed)[0]).files.map(({ path }: { path: string }) => path) as string[]
  expect(files).toEqual(
    expect.arrayContaining([
      'dist/roost.js',
      'dist/THIRD-PARTY-LICENSES',
      'examples/wordcount.yaml',
      'examples/mariner.txt',
    ]),
  )
  expect(files.filter((path) => /^(test|bench|scripts|\.)|tsbuild|\.test\./.test(path))).toEqual([])
  expect(files.filter((path) => /\.ts$/.test(path) && !path.endsWith('.d.ts'))).toEqual([])
})
