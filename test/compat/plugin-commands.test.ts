import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { plugin as aem } from '../../aem/index.ts'
import { plugin as monitor } from '../../plugins/monitor/index.ts'
import { runCommandLine } from '../../node/cli/index.ts'
import { temporaryDirectory } from '../node/data/temporary.ts'

const MODULES = '.local/share/roost/node_modules'
const filesOf = (packageName: string, name: string, configured = packageName): Record<string, string> => ({
  '.config/roost/config.yaml': `plugins: { ${configured}: {} }`,
  [`${MODULES}/${packageName}/package.json`]: '{ "type": "module" }',
  [`${MODULES}/${packageName}/index.js`]: `
    const words = { history: 'list old notes', ssh: 'edit remote notes', grep: 'search notes', metrics: 'count notes', ui: 'browse notes', backup: 'save notes', topic: 'tag notes', serve: 'serve notes' }
    const register = (program, { output }) => {
      for (const word in words)
        program.command(word).option('--context [lines]').action(({ context = 0 }) => output.line(word + ' ' + context))
    }
    const commands = { words, load: async () => ({ register }) }
    export const plugin = { name: '${name}', version: '1', needs: [], provides: [], start() {}, commands }`,
})

test.each([
  ['history', 'history 0'],
  ['metrics', 'metrics 0'],
  ['ssh', 'ssh 0'],
  ['backup', 'backup 0'],
  ['serve', 'serve 0'],
  ['node backup --help', '--skip-files'],
  ['api env --help', 'JSON API'],
  ['help', 'save notes'],
  ['grep', 'grep 0'],
  ['grep --context 3 --verbose', 'grep 3'],
  ['grep --context', 'grep true'],
  ['--context default grep --context=3', 'grep 3'],
  ['context current --context default', 'default'],
  ['help', 'list old notes'],
  ['completion bash', 'grep'],
])('`roost %s` works with a plugin whose commands and flags have since become built in', async (line, expected) => {
  expect(await run(line, filesOf('roost-notes', 'notes'))).toEqual([0, expect.stringContaining(expected)])
})

test.each(['roost-monitor', 'monitor'])('the package %s keeps the plugin name `monitor`', async (packageName) => {
  const [, help] = await run('help --all', filesOf(packageName, 'monitor'))
  expect(await run('ui', filesOf(packageName, 'monitor'))).toEqual([0, 'ui 0\n'])
  expect(help).toContain('count notes')
  expect(help).not.toContain(monitor.commands!.words['sql'])
})

test('a package named `monitor` is not loaded unless it is configured', async () => {
  const [, help] = await run('help --all', filesOf('monitor', 'monitor', 'aem'))
  expect(help).toContain(monitor.commands!.words['metrics'])
})

async function run(line: string, files: Record<string, string>): Promise<[number, string]> {
  const HOME = temporaryDirectory()
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(HOME, path)), { recursive: true })
    writeFileSync(join(HOME, path), text)
  }
  const stdout = new PassThrough({ encoding: 'utf8' })
  const status = await runCommandLine(line.split(' '), {
    ...{ stdout, stderr: stdout, entry: '', version: '0', env: { HOME } },
    builtInPlugins: { aem: async () => aem, monitor: async () => monitor },
    runDaemon: () => expect.unreachable(),
    runSimulator: () => expect.unreachable(),
  })
  return [status, stdout.read()]
}
