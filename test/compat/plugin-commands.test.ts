import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { plugin as aem } from '../../aem/index.ts'
import { runCommandLine } from '../../node/cli/index.ts'
import { temporaryDirectory } from '../node/data/temporary.ts'

const PACKAGE = '.local/share/roost/node_modules/roost-notes'
const FILES = {
  '.config/roost/config.yaml': 'plugins: { roost-notes: {} }',
  [`${PACKAGE}/package.json`]: '{ "type": "module" }',
  [`${PACKAGE}/index.js`]: `
    const words = { history: 'list old notes', ssh: 'edit remote notes', grep: 'search notes' }
    const register = (program, { output }) => {
      for (const word in words)
        program.command(word).option('--context [lines]').action(({ context = 0 }) => output.line(word + ' ' + context))
    }
    const commands = { words, load: async () => ({ register }) }
    export const plugin = { name: 'notes', version: '1', needs: [], provides: [], start() {}, commands }`,
}

test.each([
  ['history', 'history 0'],
  ['ssh', 'ssh 0'],
  ['grep', 'grep 0'],
  ['grep --context 3 --verbose', 'grep 3'],
  ['grep --context', 'grep true'],
  ['--context default grep --context=3', 'grep 3'],
  ['context current --context default', 'default'],
  ['help', 'list old notes'],
  ['completion bash', 'grep'],
])('`roost %s` works with a plugin whose commands and flags have since become built in', async (line, expected) => {
  const HOME = temporaryDirectory()
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(HOME, path)), { recursive: true })
    writeFileSync(join(HOME, path), text)
  }
  const stdout = new PassThrough({ encoding: 'utf8' })
  const status = await runCommandLine(line.split(' '), {
    ...{ stdout, stderr: stdout, entry: '', version: '0', env: { HOME } },
    builtInPlugins: { aem: async () => aem },
    runDaemon: () => expect.unreachable(),
    runSimulator: () => expect.unreachable(),
  })
  expect([status, stdout.read()]).toEqual([0, expect.stringContaining(expected)])
})
