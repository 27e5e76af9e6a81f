// Checks that today's parsers accept the command lines and files in the manual of 0.4. See README.md.
import { readFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { Command } from 'commander'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { parseJobTexts } from '../../aem/description/index.ts'
import { readSyncFile } from '../../node/cli/commands/ldap/sync-file.ts'
import { runCommandLine } from '../../node/cli/index.ts'
import { pluginCatalog } from '../../node/cli/plugin-catalog.ts'
import { loadSettings } from '../../node/config/index.ts'
import { builtInPlugins } from '../../node/main.ts'
import { parseProfiles } from '../../plugins/fleet/profile/read/index.ts'
import { ROOT } from '../../scripts/docs/pages.ts'
import { SCENARIOS } from '../../sim/scenario/index.ts'
import { temporaryDirectory } from '../node/data/temporary.ts'
import { writeTree } from '../support/gpus.ts'
import { SLOW } from '../support/long-test.ts'
import { readManual } from './manual.ts'
import { REMOVALS } from './removals.ts'

const manual = readManual()

describe('command lines', SLOW, () => {
  beforeAll(() => {
    const { action } = Command.prototype
    const spy = vi.spyOn(Command.prototype, 'action').mockImplementation(function (this: Command) {
      return action.call(this, () => {})
    })
    return () => spy.mockRestore()
  })

  /** Parses command lines without running them, and returns the errors. */
  async function errorsOf(lines: readonly string[]): Promise<string[]> {
    // Some commands look for a daemon before their action starts.
    const home = temporaryDirectory()
    const env = { HOME: home, ROOST_SHARED_DIR: home, ROOST_DEV_DIR: join(home, 'dev') }
    const errors: string[] = []
    for (const line of lines) {
      const stderr = new PassThrough({ encoding: 'utf8' })
      const status = await runCommandLine(JSON.parse(line), {
        ...{ stdout: new PassThrough().resume(), stderr, entry: devNull, version: '0', env, builtInPlugins },
        runDaemon: () => expect.unreachable(),
        // The simulator's flags are among the names of the reference.
        runSimulator: async ([verb, name = 'smoke']) =>
          Number(verb === 'run' && /^[a-z-]+$/.test(name) && !SCENARIOS.has(name)),
      })
      const message = String(stderr.read()).split('\n')[0]!
      if (status !== 0 && !message.includes('CONTEXT_NOT_FOUND')) errors.push(`${line}: ${message}`)
    }
    return errors
  }

  test('those in code blocks parse', async () => {
    expect(manual.commands.length).toBeGreaterThan(500)
    expect(await errorsOf(manual.commands)).toEqual([])
  })

  test('those in running text lack nothing but arguments', async () => {
    const errors = await errorsOf(manual.mentions)
    expect(errors.filter((error) => !/missing|needs a|not specified|: Usage: /.test(error))).toEqual([])
  })

  test('a removed flag or command would be noticed', async () => {
    expect(await errorsOf(['["ps","--gone"]', '["fs","gone"]', '["sim","run","gone"]', '["ps"]'])).toHaveLength(3)
  })
})

const YAML_FILES = Object.entries(manual.files).filter(([path]) => /^(?!examples\/profiles).*\.yaml$/.test(path))

test.each(YAML_FILES)('%s is accepted', async (path, text) => {
  const home = temporaryDirectory()
  writeTree(home, { 'config.yaml': text, 'licences.mjs': manual.files['reference/plugins-1.js']! })
  if (path.startsWith('operations/fleet')) parseProfiles({ 'profile.yaml': text })
  else if (/^url:/m.test(text)) await readSyncFile(join(home, 'config.yaml'))
  else if (/^plugins:/m.test(text)) {
    const catalog = pluginCatalog(builtInPlugins)
    const env = { ROOST_CONFIG_DIR: home, HOME: home }
    await loadSettings({ flags: {}, env, pluginNames: catalog.builtIn, catalog, checksPlugins: true })
  } else parseJobTexts(text, 'job.yaml')
})

test('the changelog mentions each removal', () => {
  const [, changes] = readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8').split(/^## 0\.[45]\.0.*/m)
  expect(REMOVALS.filter((entry) => !changes!.includes(entry.split(/[ .]/).at(-1)!))).toEqual([])
})
