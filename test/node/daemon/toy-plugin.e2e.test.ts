import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

/** A minimal plugin package that exercises the plugin interface and is known only through the configuration. */

/** A different URL loads a separate module instance, as if the plugin came with its own copy of roost. */
const OWN_ERRORS = new URL('../../../overlay/error/roost-error.ts?own', import.meta.url)

const PLUGIN = `
import { RoostError } from '${OWN_ERRORS}'
export const plugin = {
  name: 'toy',
  version: '1.0.0',
  needs: [],
  provides: ['greeting'],
  commands: {
    words: { greet: 'say hello to somebody' },
    load: async () => ({
      register(program, context) {
        program.command('greet').argument('<name>').action(async (name) => {
          const response = await context.fetch('/toy/greeting/' + name)
          context.output.line((await response.json()).text)
        })
      },
    }),
  },
  async start(host) {
    const { word } = host.config
    const app = { onError() {}, notFound() {}, fetch: async (request) => {
      if (new URL(request.url).pathname === '/broken') throw new Error('a mistake of the toy')
      if (request.url.endsWith('/Eve')) throw new RoostError('DENIED', 'Eve is not greeted')
      return Response.json({ text: word + ', ' + new URL(request.url).pathname.split('/').at(-1) })
    } }
    host.nodes.offer('toy', () => ({ Toys: 7 }))
    const checks = () => [{ name: 'toys', state: 'warning', detail: 'one of 7 is broken' }]
    const gridChecks = () => { throw new Error('the shop is shut') }
    return { gridChecks, services: { greeting: () => word }, routes: { app, describe: () => ({ paths: {}, schemas: {} }) }, checks, async stop() {} }
  },
}
`
const BROKEN = `export const plugin = { name: 'broken', version: '1.0.0', needs: ['greeting'], provides: [], start: async () => { throw new Error('no such device') } }\n`

let machine: Machine
afterEach(() => machine.end())

const PLUGINS = 'plugins:\n  roost-plugin-toy: { word: Hello }\n  roost-plugin-broken: {}\n'

function addPackage(name: string, source: string): void {
  const folder = join(machine.dataDir, 'node_modules', name)
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    join(folder, 'package.json'),
    JSON.stringify({ name, version: '1.0.0', type: 'module', exports: './index.js' }),
  )
  writeFileSync(join(folder, 'index.js'), source)
}

test('a plugin package adds routes, attributes and a command, alongside a failed plugin and a sensor', async () => {
  machine = new Machine()
  mkdirSync(machine.dataDir, { mode: 0o700 })
  addPackage('roost-plugin-toy', PLUGIN)
  addPackage('roost-plugin-broken', BROKEN)
  const config = join(machine.home, 'config.yaml')
  writeFileSync(config, `${PLUGINS}sensors:\n  Licences: { run: echo 12 }\n`)
  const withConfig = (...args: string[]): Promise<any> => machine.run('--config', config, ...args)
  await machine.up('--config', config)

  expect(await withConfig('greet', 'Ada')).toMatchObject({ status: 0, stdout: 'Hello, Ada\n' })
  expect((await withConfig('greet', 'Eve')).stderr).toContain('Eve is not greeted (DENIED)')
  expect((await withConfig('help')).stdout).toContain('say hello to somebody')
  const { nodes } = await machine.json('find', 'Toys == 7')
  expect(nodes).toHaveLength(1)
  // Sensors first run at start-up, but the daemon does not wait for them.
  await until('a sensor is found', async () => (await machine.json('find', 'Licences > 9')).nodes.length === 1)

  const status = await machine.json('status')
  expect(status.plugins).toContainEqual(expect.objectContaining({ name: 'toy', state: 'running' }))
  expect(status.plugins).toContainEqual(
    expect.objectContaining({ name: 'broken', state: 'failed', error: expect.stringContaining('no such device') }),
  )
  expect(status.plugins).toContainEqual(expect.objectContaining({ name: 'aem', state: 'running' }))
  const { stdout } = await withConfig('doctor')
  expect(stdout).toMatch(/warning +toys +one of 7 is broken/)
  expect(stdout).toMatch(/failed +plugin toy checks +the shop is shut/)
  expect(stdout).toMatch(/ok +sensor Licences +Licences=12/)
})

test('a missing plugin keeps the daemon from starting, and the error says what to install', async () => {
  machine = new Machine()
  const config = join(machine.home, 'config.yaml')
  writeFileSync(config, 'plugins:\n  roost-plugin-missing: {}\n')
  expect(await machine.run('--config', config, 'up', '--detach')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('npm install roost-plugin-missing'),
  })
})
