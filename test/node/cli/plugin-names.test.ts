import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { runCommandLine } from '../../../node/cli/index.ts'
import { builtInPlugins } from '../../../node/main.ts'
import { temporaryDirectory } from '../data/temporary.ts'

test.each(['history', 'sql', 'hold'])('the help warns of a plugin that takes the command %s', async (word) => {
  const home = temporaryDirectory()
  const commands = `{ words: { ${word}: 'its own' }, load: async () => ({ register: (program) => program.command('${word}') }) }`
  writeFileSync(
    join(home, 'mine.mjs'),
    `export const plugin = { name: 'mine', version: '1', needs: [], provides: [], commands: ${commands}, start() {} }`,
  )
  const config = join(home, 'config.yaml')
  writeFileSync(config, 'plugins: { ./mine.mjs: {} }')
  const stdout = new PassThrough({ encoding: 'utf8' })
  const stderr = new PassThrough({ encoding: 'utf8' })
  const fail = (): Promise<number> => Promise.resolve(1)
  const host = { stdout, stderr, entry: '', version: '0', env: { HOME: home }, builtInPlugins }
  expect(await runCommandLine(['--config', config, 'help'], { ...host, runDaemon: fail, runSimulator: fail })).toBe(0)
  expect(stderr.read()).toContain(`roost already has a command "${word}"`)
  expect(stdout.read()).not.toContain('its own')
})
