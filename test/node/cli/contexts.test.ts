import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { runCommandLine } from '../../../node/cli/index.ts'
import { loadSettings, readContexts, selectContext } from '../../../node/config/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { temporaryDirectory } from '../data/temporary.ts'

const LIST = JSON.stringify({
  current: 'club',
  contexts: [{ name: 'default' }, { name: 'club', id: 'c1', port: 7668 }],
})
const CLUB = '.local/share/roost-contexts/c1'

function home(files: Readonly<Record<string, string>> = {}): { HOME: string } {
  const HOME = temporaryDirectory()
  for (const [path, text] of Object.entries({ '.config/roost/contexts.json': LIST, ...files })) {
    mkdirSync(dirname(join(HOME, path)), { recursive: true })
    writeFileSync(join(HOME, path), text)
  }
  return { HOME }
}

async function roost(env: Readonly<Record<string, string>>, line: string): Promise<string> {
  const stdout = new PassThrough({ encoding: 'utf8' })
  const fail = (): Promise<number> => Promise.resolve(1)
  await runCommandLine(line.split(' '), {
    stdout,
    stderr: stdout,
    entry: '',
    version: '0',
    env,
    builtInPlugins: {},
    runDaemon: fail,
    runSimulator: fail,
  })
  return stdout.read() as string
}

test.each([
  [{}, {}, 'club'],
  [{}, { ROOST_DEV_DIR: '/dev-grid' }, undefined],
  [{}, { ROOST_CONTEXT: 'default', ROOST_DEV_DIR: '/dev-grid' }, 'default'],
  [{}, { ROOST_CONTEXT: 'club', ROOST_DATA: '/data' }, undefined],
  [{ context: 'club' }, { ROOST_CONTEXT: 'default', ROOST_DATA: '/data' }, 'club'],
  [{ data: '/data' }, { ROOST_CONTEXT: 'mistyped' }, undefined],
])('flags %j and variables %j select the context %s', (flags, variables, name) => {
  expect(selectContext(flags, { ...home(), ...variables })?.name).toBe(name)
})

test("a context shares the user's settings, except those that two daemons cannot share", async () => {
  const env = home({
    '.config/roost/config.yaml':
      '{ data: /srv/roost, port: 9000, api-port: 9001, announce: a.example:1, name: pc, plugins: { xfs: { store: 0 } } }',
    [`${CLUB}/config.yaml`]: 'labels: { Site: lyon }',
  })
  const load = (flags: object): Promise<unknown> =>
    loadSettings({ flags: {}, env, pluginNames: [], context: selectContext(flags, env) })
  const dataDir = join(env.HOME, CLUB)
  const club = {
    dataDir,
    port: 7668,
    apiPort: 0,
    announce: [],
    name: 'pc',
    labels: { Site: 'lyon' },
    plugins: { xfs: { store: 0 } },
  }
  expect([await load({}), await load({ data: dataDir })]).toMatchObject([club, club])
  expect(await load({ context: 'default' })).toMatchObject({ dataDir: '/srv/roost', port: 9000, apiPort: 9001 })
})

test('renames, switches and removes', async () => {
  const env = home({ '.config/roost/contexts.json': `\ufeff${LIST}\r\n` })
  await roost(env, 'context rename club chess')
  await roost(env, 'context rename default lab')
  expect(await roost(env, 'context current')).toBe('chess\n')
  expect(await roost({ ...env, ROOST_CONTEXT: 'lab' }, 'context use chess')).toContain('ROOST_CONTEXT is set')
  await roost(env, 'context remove chess')
  expect(readContexts(env)).toEqual({ current: 'lab', contexts: [{ name: 'lab' }] })
})

test.each([
  ['context use clbu', 'use one of: default, club'],
  ['--context clbu up', 'CONTEXT_NOT_FOUND'],
  ['--context ../x up --grid x --port 0', 'invalid context name'],
  ['--context club --data /data status', 'not both'],
  ['context rename club default', 'already exists'],
  ['context remove club', 'still in a grid'],
  ['context remove default', 'first context'],
  ['up --client', 'when it joins'],
])('refuses `roost %s` and changes nothing', async (line, message) => {
  const env = home({ [`${CLUB}/vo/node.crt`]: '' })
  expect(await roost(env, line)).toContain(message)
  expect(readContexts(env)).toEqual(JSON.parse(LIST))
})

test('drops a new context whose daemon did not start', async () => {
  const env = home()
  await roost(env, '--context new up --grid new --port 0')
  expect(readContexts(env)).toEqual(JSON.parse(LIST))
})

test('does not fall back to another grid if the list is damaged', () => {
  expect(() => selectContext({}, home({ '.config/roost/contexts.json': LIST.replace('c1', '../c1') }))).toThrow(
    RoostError,
  )
})

test('uses the first context if the home directory cannot be searched', () => {
  const HOME = join(temporaryDirectory(), 'loop')
  symlinkSync(HOME, HOME)
  expect(selectContext({}, { HOME })).toEqual({ name: 'default' })
})
