// Installs the packed roost-discovery into an empty project, and runs its example in Node.js and Chromium.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { DISCOVERY_PACKAGE } from '../scripts/build/discovery-package.ts'
import { CHROMIUM_ARGS, executablePath, hasChromium, HOSTILE } from './clients/web/browser.ts'

const ROOT = join(import.meta.dirname, '..')
const POLL = { timeout: 180_000, interval: 500 }
const app = mkdtempSync(join(tmpdir(), 'roost-discovery-'))
const installed = join(app, 'node_modules/roost-discovery')
const versions: Readonly<Record<string, string>> = { ...manifest.dependencies, ...manifest.devDependencies }

const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { cwd: app })
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))
const install = (...packages: string[]) => run('npm', 'install', '--no-audit', '--prefer-offline', ...packages)
const lockedPaths = (): string[] => Object.keys(readJson(app, 'package-lock.json').packages)

let addedPaths: string[]

beforeAll(async () => {
  writeFileSync(join(app, 'package.json'), '{ "type": "module" }')
  await install(`libp2p@${versions['libp2p']}`)
  const before = lockedPaths()
  await install(join(ROOT, DISCOVERY_PACKAGE))
  addedPaths = lockedPaths().filter((path) => !before.includes(path))
  const names = [...Object.keys(readJson(installed, 'example/package.json').dependencies), '@libp2p/tcp']
  await install(...names.map((name) => `${name}@${versions[name]}`))
})
afterAll(() => rmSync(app, { recursive: true, force: true }))

test('adds one small package of plain files to a project with libp2p', () => {
  expect(addedPaths).toEqual(['node_modules/roost-discovery'])
  const files = readdirSync(installed, { recursive: true, encoding: 'utf8' })
  expect(files.reduce((sum, file) => sum + statSync(join(installed, file)).size, 0)).toBeLessThan(2_000_000)
  expect(files.filter((file) => /\.(node|wasm|gyp)$/.test(file))).toEqual([])
  const { scripts, bin, peerDependencies } = readJson(installed, 'package.json')
  expect({ scripts, bin, peerDependencies }).toEqual({ peerDependencies: { libp2p: '^3.0.0' } })
})

test('has a reference of every export, and no link to a missing file', () => {
  const read = (file: string): string => readFileSync(join(installed, file), 'utf8')
  const exported = read('index.d.ts').match(/(?<=^export (?:declare )?(?:function|class|interface|type) )\w+/gm)!
  expect(exported).toEqual(expect.arrayContaining(['resourceDiscovery', 'FindOptions', 'RoostError']))
  for (const name of exported) expect(read('API.md')).toContain(`\n## ${name}\n`)
  const targets = read('README.md').match(/(?<=\]\()(?!#|http)[^)]+/g)!
  expect(readdirSync(installed)).toEqual(expect.arrayContaining([...new Set(targets)]))
})

test('has types that need nothing from Node.js', async () => {
  writeFileSync(
    join(app, 'typed.ts'),
    `import { createLibp2p } from 'libp2p'
    import { resourceDiscovery, RoostError } from 'roost-discovery'
    const resources = resourceDiscovery({ dynamicAttributes: async () => ({ Task: undefined }), onError: ({ hint }) => hint })
    const node = await createLibp2p({ services: { resources } })
    for await (const peer of node.services.resources.find('true')) await node.dial(peer.id)
    // @ts-expect-error: an attribute cannot be an object
    node.services.resources.update({ Gpus: {} })
    // @ts-expect-error: there is no such reason
    node.services.resources.find('true', { onEnd: ({ reason }) => reason === 'bored' })
    // @ts-expect-error: there is no such code
    export const isOdd = (error: unknown) => error instanceof RoostError && error.code === 'ODD'`,
  )
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'esnext', '--types', '']
  const { stdout } = await run(join(ROOT, 'node_modules/.bin/tsc'), ...flags, 'typed.ts').catch((error) => error)
  // libp2p's own declarations are not this package's to fix.
  expect(stdout.match(/^(error|typed\.ts|node_modules\/roost-discovery).*/gm)).toBeNull()
})

test("runs the README's program", async () => {
  const [, program] = /```js\n([^]*?)```/.exec(readFileSync(join(installed, 'README.md'), 'utf8'))!
  writeFileSync(join(app, 'readme.js'), `${program}\nawait node.stop()`)
  expect((await run(process.execPath, 'readme.js')).stdout).toMatch(/Gpus: 2/)
})

test.skipIf(!hasChromium)('two pages join over WebSockets, and find the workers and each other', async () => {
  cpSync(join(installed, 'example'), join(app, 'example'), { recursive: true })
  const server = spawn(process.execPath, ['example/server.js', '0'], { cwd: app, stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void server.kill())
  const [line] = await Promise.race([once(server.stdout, 'data'), once(server, 'exit')])
  const [url] = /http:\S+/.exec(String(line))!
  const browser = await chromium.launch({ executablePath: executablePath!, args: CHROMIUM_ARGS })
  onTestFinished(() => browser.close())
  const errors: Error[] = []
  const open = async (): Promise<Page> => {
    const page = await browser.newPage()
    page.setDefaultTimeout(POLL.timeout)
    await page.on('pageerror', (error) => errors.push(error)).goto(url)
    return page
  }
  const expectLabels = (page: Page, labels: string[]): Promise<void> =>
    expect
      .poll(async () => [(await page.locator('#results td:first-child').allTextContents()).sort(), ...errors], POLL)
      .toEqual([labels.toSorted()])
  const enter = async (page: Page, label: string, text: string): Promise<void> => {
    await page.getByLabel(label).fill(text)
    await page.getByLabel(label).blur()
  }

  const one = await open()
  await expectLabels(one, ['browser', 'worker-2', 'worker-8'])
  const two = await open()
  await enter(two, 'Label', HOSTILE)
  await expectLabels(one, ['browser', 'worker-2', 'worker-8', HOSTILE])
  await enter(two, 'Query', 'Gpus >= 4 && Visible')
  await expectLabels(two, [])
  await enter(one, 'GPUs', '4')
  await expectLabels(two, ['browser'])
  await expect.poll(() => two.getByRole('status').textContent(), POLL).toBe('Complete')
  await two.close()
  await expectLabels(one, ['browser', 'worker-2', 'worker-8'])
})
