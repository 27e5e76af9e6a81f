import { globSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { pluginCatalog } from '../../../node/cli/plugin-catalog.ts'
import { loadSettings, requireValidPlugins, type Settings } from '../../../node/config/index.ts'
import { builtInPlugins } from '../../../node/main.ts'
import { RoostError } from '../../../overlay/index.ts'
import { pagePath, readPage } from '../../../scripts/docs/pages.ts'
import { temporaryDirectory } from '../../aem/execution/fixture.ts'

const CLOSED = 'plugins:\n  aem:\n    isolation:\n      network: none\n'

function load(
  files: Record<string, string | Buffer>,
  { home = temporaryDirectory(), salvages = false } = {},
): Promise<Settings> {
  for (const [name, contents] of Object.entries(files)) writeFileSync(join(home, name), contents)
  const catalog = pluginCatalog(builtInPlugins)
  const env = { ROOST_CONFIG_DIR: home, HOME: home }
  return loadSettings({ flags: {}, env, pluginNames: catalog.builtIn, catalog, checksPlugins: !salvages, salvages })
}

test.each([
  ['config.yml', { 'config.yml': CLOSED }],
  ['a file beside its backups', { 'config.yaml': CLOSED, 'config.yaml.bak': '', 'config.yaml~': '' }],
  ['a BOM and CRLF', { 'config.yaml': `\uFEFF${CLOSED.replaceAll('\n', '\r\n')}` }],
  ['UTF-16', { 'config.yaml': Buffer.from(`\uFEFF${CLOSED}`, 'utf16le') }],
])('obeys %s', async (_what, files) => {
  expect((await load(files)).plugins['aem']).toEqual({ isolation: { network: 'none' } })
})

test.each([
  [['config.yaml', 'config.yml'], /both .*config\.yaml and .*config\.yml exist/],
  [['config.yaml.txt'], /config\.yaml\.txt looks like/],
  [['Config.YAML'], /Config\.YAML looks like/],
  [['config.yaml', 'config.json'], /config\.json looks like/],
])('refuses %j, but still finds the daemon', async (names, message) => {
  const files = Object.fromEntries(names.map((name) => [name, CLOSED]))
  await expect(load(files)).rejects.toThrow(message)
  expect((await load(files, { salvages: true })).dataDir).toMatch(/share\/roost$/)
})

test.each([
  ['a broken link', (file: string): void => symlinkSync('/nowhere/config.yaml', file)],
  ['a directory', (file: string): void => mkdirSync(file)],
])('refuses %s in the place of the file, but still finds the daemon', async (_what, create) => {
  const home = temporaryDirectory()
  create(join(home, 'config.yaml'))
  await expect(load({}, { home })).rejects.toMatchObject({ code: 'FILE_UNREADABLE' })
  expect((await load({}, { home, salvages: true })).dataDir).toMatch(/share\/roost$/)
})

test.each([
  ['plugins:\n  aem:\n    isolation:\n    network: none', 4, 'under plugins > aem > isolation'],
  ['plugins:\n  aem:\n  network: none', 3, 'under plugins > aem > isolation'],
  ['plugins:\n  aem:\n  isolation:\n    network: none', 3, 'under plugins > aem;'],
  ['plugins:\n  aem:\n    isolation.network: none', 3, 'under plugins > aem > isolation'],
  ['plugins:\n  aem:\n    isolation:\n      netwrok: none', 4, 'did you mean "network"'],
  ['plugins:\n  aem:\n    isolation:\n      cores: 1', 4, 'under plugins > aem;'],
  ['plugins:\n  xfs:\n    isolation: true', 3, 'under plugins > aem;'],
  ['plugins:\n  aem:\n    listen: 127.0.0.1', 3, 'at the top level'],
  ['plugins:\n  xfs: { capacity: 0 }', 2, 'the settings there are archives,'],
  ['name: a\nnetwork: none', 2, 'under plugins > aem > isolation'],
  ['aem: false', 1, 'under plugins;'],
  ['plugins:\n  aen: { cores: 1 }', 2, 'did you mean "aem"'],
  ['plugins:\n  Aem: false', 2, 'did you mean "aem"'],
  ['plugins:\n  jobs: false', 2, 'the built-in ones are'],
  [`name: a\n---\n${CLOSED}`, 2, 'merge the two parts'],
  [`${CLOSED}plugins: {}`, 5, 'fix the file'],
  ['plugins:\n\taem: false', 2, 'fix the file'],
])('refuses %j, with its line and what to do', async (text, line, hint) => {
  await expect(load({ 'config.yml': text })).rejects.toMatchObject({
    code: 'CONFIG_MALFORMED',
    message: expect.stringContaining(`config.yml:${line}:`),
    hint: expect.stringContaining(hint),
  })
})

test('checks the keys that another plugin declares, and runs no code of one that is turned off', async () => {
  const plugin =
    "export const plugin = { name: 'a', version: '1', needs: [], provides: [], settings: ['count'], start() {} }"
  const files = { 'a.mjs': plugin, 'b.mjs': 'process.exit(1)' }
  await load({ ...files, 'config.yaml': 'plugins:\n  ./b.mjs: false\n  ./a.mjs: { count: 1 }' })
  await expect(load({ ...files, 'config.yaml': 'plugins:\n  ./a.mjs:\n    cuont: 1' })).rejects.toThrow(
    'config.yaml:3:5',
  )
})

test("a plugin's failure stops the daemon only if the owner's file has the invalid setting", async () => {
  const settings = await load({ 'config.yaml': CLOSED })
  const failure = (key: string): RoostError[] => [new RoostError('CONFIG_MALFORMED', `plugins.aem.${key}: invalid`)]
  await expect(requireValidPlugins(settings, failure('isolation.network'))).rejects.toThrow('config.yaml:4:7')
  await expect(requireValidPlugins(settings, failure('cores'))).resolves.toBeUndefined()
})

test("accepts the manual's settings of built-in plugins", async () => {
  const blocks = globSync('**/*.md', { cwd: pagePath('') }).flatMap(
    (page) => readPage(page).match(/(?<=```yaml\n)[^]*?(?=```)/g) ?? [],
  )
  const examples = blocks.filter((text) => /^plugins:\s+(\{ )?(aem|xfs|monitor|fleet):/m.test(text))
  expect(examples.length).toBeGreaterThan(3)
  for (const text of examples) await load({ 'config.yaml': text })
})

test('refuses a file in Latin-1, but still finds the daemon unless the line of its directory is invalid', async () => {
  const latin = (text: string) => ({ 'config.yaml': Buffer.from(text, 'latin1') })
  const files = latin('data: /srv/roost\n# café\n')
  await expect(load(files)).rejects.toThrow('config.yaml:2: this line is not valid UTF-8')
  expect((await load(files, { salvages: true })).dataDir).toBe('/srv/roost')
  await expect(load(latin('data: /srv/café\n'), { salvages: true })).rejects.toThrow('not valid UTF-8')
})
