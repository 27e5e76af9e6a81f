import { spawnSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'

/** Checks each import rule by linting a file that violates it. */

const root = join(import.meta.dirname, '..')
const linter = join(root, 'node_modules/.bin/oxlint')
const compiler = join(root, 'node_modules/.bin/tsc')
let project: string

const use = (what: string, from: string): string => `import { ${what} } from '${from}'\nexport const used = ${what}\n`
const useType = (from: string): string => `import type { T } from '${from}'\nexport type U = T\n`

const VIOLATIONS: Record<string, [string, string]> = {
  'overlay imports a package': ['overlay/a/a.ts', use('level', 'level')],
  'overlay imports a Node.js module': ['overlay/a/a.ts', use('readFileSync', 'node:fs')],
  'overlay imports aem': ['overlay/a/a.ts', use('x', '../../aem/index.ts')],
  'overlay reads the clock': ['overlay/a/a.ts', 'export const now = Date.now()\n'],
  'overlay calls Math.random': ['overlay/a/a.ts', 'export const drawn = Math.random()\n'],
  'overlay sets a timer': ['overlay/a/a.ts', 'setTimeout(() => {}, 1)\n'],
  'overlay prints': ['overlay/a/a.ts', "console.log('x')\n"],
  'a contract imports a package': ['overlay/contract/a.ts', use('z', 'zod')],
  'a contract imports hono at run time': [
    'overlay/contract/a.ts',
    "import { Hono } from 'hono'\nexport type App = Hono\n",
  ],
  'aem/protocol imports a package': ['aem/protocol/a.ts', use('z', 'zod')],
  'aem/protocol imports a driver': ['aem/protocol/a.ts', use('x', '../execution/index.ts')],
  'a subfolder of aem/protocol imports a driver': ['aem/protocol/a/a.ts', use('x', '../../execution/index.ts')],
  'aem/protocol uses the process global': ['aem/protocol/a.ts', 'export const id = process.pid\n'],
  'aem imports node': ['aem/service/a.ts', use('x', '../../node/host/index.ts')],
  'the client library imports the daemon': ['clients/typescript/a.ts', use('x', '../../node/daemon/index.ts')],
  'http imports a plugin': ['lib/http/a.ts', use('x', '../../xfs/index.ts')],
  'overlay imports http': ['overlay/env/http.ts', use('x', '../../lib/http/index.ts')],
  'aem imports xfs': ['aem/service/a.ts', use('x', '../../xfs/index.ts')],
  'common imports a plugin': ['lib/common/a.ts', use('x', '../../aem/index.ts')],
  'the alert protocol imports common': [
    'plugins/monitor/alerts/protocol/a.ts',
    use('x', '../../../../lib/common/index.ts'),
  ],
  'the sharing protocol imports http': ['plugins/sharing/protocol/a.ts', use('x', '../../../lib/http/index.ts')],
  'sharing imports aem': ['plugins/sharing/service/a.ts', use('x', '../../../aem/index.ts')],
  'node imports sharing': ['node/daemon/a.ts', use('x', '../../plugins/sharing/index.ts')],
  'the fleet protocol imports http': ['plugins/fleet/protocol/a.ts', use('x', '../../../lib/http/index.ts')],
  'fleet imports monitor': ['plugins/fleet/service/a.ts', use('x', '../../monitor/index.ts')],
  'node imports fleet': ['node/daemon/fleet.ts', use('x', '../../plugins/fleet/index.ts')],
  'monitor imports aem': ['plugins/monitor/history/a.ts', use('x', '../../../aem/index.ts')],
  'aem imports monitor': ['aem/service/a.ts', use('x', '../../plugins/monitor/index.ts')],
  'node imports monitor': ['node/daemon/a.ts', use('x', '../../plugins/monitor/index.ts')],
  'aem imports libp2p': ['aem/service/a.ts', use('x', '@libp2p/interface')],
  "aem bypasses overlay's entry points": ['aem/service/a.ts', use('x', '../../overlay/error/codes.ts')],
  "overlay bypasses a folder's entry point": ['overlay/a/a.ts', use('x', '../error/codes.ts')],
  "node bypasses a folder's entry point": ['node/daemon/a.ts', use('x', '../host/order.ts')],
  "aem bypasses a folder's entry point": ['aem/service/a.ts', use('x', '../execution/shim.ts')],
  'node imports a plugin': ['node/daemon/a.ts', use('x', '../../aem/index.ts')],
  'sim imports the testbed': ['sim/a.ts', use('x', '../testbed/main.ts')],
  'node imports sim': ['node/daemon/a.ts', use('x', '../../sim/index.ts')],
  'node imports libp2p outside node/net': ['node/daemon/a.ts', use('x', 'libp2p')],
  'node/main.ts imports a test': ['node/main.ts', use('x', '../test/a.ts')],
  'web imports daemon code': ['clients/web/lib/a.ts', use('x', '../../../aem/service/index.ts')],
  'web imports a Node.js module': ['clients/web/lib/a.ts', use('readFileSync', 'node:fs')],
  'web assigns markup': ['clients/web/lib/a.ts', 'document.body.innerHTML = location.hash\n'],
  'web renders markup': ['clients/web/ui/a.tsx', 'export const a = <p dangerouslySetInnerHTML={{ __html: name }} />\n'],
  'sim imports node': ['sim/a.ts', use('x', '../node/codec/index.ts')],
  'sim imports a driver from aem': ['sim/a.ts', use('x', '../aem/service/index.ts')],
  'sim imports libp2p': ['sim/a.ts', use('x', '@libp2p/interface')],
  'overlay imports a package with a permitted prefix': ['overlay/a/a.ts', use('x', 'uint8arrays-extra')],
  'overlay imports a scoped package': ['overlay/a/a.ts', use('x', '@noble/hashes/sha2.js')],
  'xfs/protocol imports a driver from two folders down': ['xfs/protocol/a/b/a.ts', use('x', '../../../s3/index.ts')],
  'the alert protocol imports a driver': ['plugins/monitor/alerts/protocol/a.ts', use('x', '../../history/index.ts')],
  'node bypasses the entry point of v1': ['node/api/a.ts', use('x', './v1/signing.ts')],
  "aem bypasses a distant folder's entry point": ['aem/service/a/a.ts', use('x', '../../execution/unit.ts')],
  'aem/client loads a command on demand': ['aem/client/a.ts', "await import('../commands/index.ts')\n"],
  'web imports a small plugin': ['clients/web/lib/a.ts', use('x', '../../../plugins/fleet/index.ts')],
  'sim imports lib': ['sim/a.ts', use('x', '../lib/common/index.ts')],
}

const PERMITTED = {
  'overlay/a/a.ts': use('x', '../env/index.ts'),
  'overlay/a/b.ts': use('equals', 'uint8arrays'),
  'overlay/contract/a.ts': useType('hono'),
  'aem/service/a.ts': use('x', '../../overlay/index.ts'),
  'aem/service/b.ts': use('x', '../data/results/index.ts'),
  'aem/data/folders/a.ts': use('x', '../store/index.ts'),
  'aem/protocol/a/a.ts': use('x', '../ids.ts'),
  'aem/protocol/model/a.ts': use('equals', 'uint8arrays/equals'),
  'xfs/protocol/data/a.ts': use('equals', 'uint8arrays/equals'),
  'node/net/a.ts': use('createLibp2p', 'libp2p'),
  'clients/web/lib/a.ts': use('x', '../../../aem/protocol/index.ts'),
  'clients/web/lib/b.ts': useType('../../../node/api/console/index.ts'),
  'sim/a.ts': use('x', '../aem/protocol/index.ts'),
}

/** The folders of aem/protocol, lowest first. */
const LAYERS = [
  ...[
    'base',
    'scheduling',
    'jobspec',
    'model',
    'actions',
    'children',
    'ports',
    'accounting',
    'log',
    'reservations',
    'watch',
  ],
  ...['policy', 'quota', 'why', 'worker', 'placement', 'custody', 'controller', 'agent'],
]

/** The files to lint, in one run before the first test. */
const files = new Map<string, string>()
let diagnostics: { filename: string; code: string }[]

/** Adds a file, under another name in the same folder if `path` is taken, and returns its path. */
function addFile(path: string, text: string): string {
  const unique = files.has(path) ? path.replace('.ts', `-${files.size}.ts`) : path
  files.set(unique, text)
  return unique
}

function rulesBrokenBy(path: string): string {
  return diagnostics.flatMap(({ filename, code }) => (filename === path ? code : [])).join()
}

beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), 'roost-import-rules-'))
  for (const name of ['oxlint.config.ts', 'package.json']) cpSync(join(root, name), join(project, name))
  for (const [path, text] of files) {
    mkdirSync(dirname(join(project, path)), { recursive: true })
    writeFileSync(join(project, path), text)
  }
  const { stdout } = spawnSync(process.execPath, [linter, '--format', 'json'], { cwd: project, encoding: 'utf8' })
  diagnostics = JSON.parse(stdout).diagnostics
})
afterAll(() => rmSync(project, { recursive: true, force: true }))

describe('the linter reports an error when', () => {
  for (const [name, file] of Object.entries(VIOLATIONS)) {
    const path = addFile(...file)
    test(name, () => expect(rulesBrokenBy(path)).toMatch(/no-restricted|no-danger|consistent-type-imports/))
  }

  for (const folder of ['node', 'sim/engine']) {
    const path = addFile(`${folder}/hen.ts`, use('egg', './egg.ts'))
    addFile(`${folder}/egg.ts`, use('hen', './hen.ts'))
    test(`two files in ${folder} import each other`, () => expect(rulesBrokenBy(path)).toContain('no-cycle'))
  }

  for (const folder of ['node/daemon', 'plugins/fleet/service', 'aem/execution', 'aem/protocol/model']) {
    const path = addFile(`${folder}/hen.ts`, useType('./egg.ts'))
    addFile(`${folder}/egg.ts`, useType('./hen.ts'))
    test(`type imports form a cycle in ${folder}`, () => expect(rulesBrokenBy(path)).toContain('no-cycle'))
  }
})

describe('the linter accepts the import in', () => {
  for (const [name, text] of Object.entries(PERMITTED)) {
    const path = addFile(name, text)
    test(name, () => expect(rulesBrokenBy(path)).toBe(''))
  }
})

describe('the folders of aem', () => {
  const layers = [
    ...['protocol', 'xml', 'secrets', 'slurm', 'registry', 'accounting', 'description', 'data', 'environment-files'],
    ...['store', 'notices', 'execution', 'service', 'client', 'commands'],
  ]
  const folders = new Set(globSync('*/**/*.ts', { cwd: join(root, 'aem') }).map(dirname))
  const paths = [...folders].flatMap((folder) => {
    const names = folder.split('/')
    const above = layers.slice(layers.indexOf(names[0]!) + 1).map((upper) => `${upper}/`)
    return ['', ...above].map((upper) =>
      addFile(`aem/${folder}/a.ts`, useType(`${'../'.repeat(names.length)}${upper}index.ts`)),
    )
  })

  test('no folder, at any depth, may import even a type from a folder above it', () => {
    expect(new Set([...folders].map((folder) => folder.split('/')[0]))).toEqual(new Set(layers))
    const accepted = paths.filter((path) => !rulesBrokenBy(path).includes('no-restricted-imports'))
    expect(accepted.map((path) => [path, files.get(path)])).toEqual([])
  })
})

describe('the layers of aem/protocol', () => {
  const paths = LAYERS.flatMap((layer, index) => {
    const above = LAYERS.slice(index + 1).map((upper) => `../${upper}/index.ts`)
    return ['../index.ts', 'zod', 'node:fs', '../../execution/index.ts', ...above].map((from) =>
      addFile(`aem/protocol/${layer}/a.ts`, useType(from)),
    )
  })

  test('no folder may import even a type from a folder above it', () => {
    const folders = readdirSync(join(root, 'aem/protocol')).filter((name) => !name.includes('.'))
    expect(folders.toSorted()).toEqual(LAYERS.toSorted())
    const accepted = paths.filter((path) => !rulesBrokenBy(path).includes('no-restricted-imports'))
    expect(accepted.map((path) => [path, files.get(path)])).toEqual([])
  })
})

test('pure folders cannot use Node.js or browser types', () => {
  const folder = join(project, 'pure')
  mkdirSync(folder)
  cpSync(join(root, 'tsconfig.base.json'), join(project, 'tsconfig.base.json'))
  writeFileSync(join(folder, 'a.ts'), 'export const id: number = process.pid\nexport const page = document\n')
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ extends: '../tsconfig.base.json', include: ['*.ts'] }))
  const { stdout } = spawnSync(compiler, ['-p', folder, '--noEmit'], { encoding: 'utf8' })
  expect(stdout).toContain("'process'")
  expect(stdout).toContain("'document'")
})
