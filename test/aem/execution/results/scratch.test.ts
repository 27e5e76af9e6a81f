import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { resultPathOf } from '../../../../aem/commands/results/scratch.ts'
import type { Selection } from '../../../../aem/data/results/index.ts'
import { SandboxResults, Selector, type UnitResults } from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import type { UnitOrder } from '../../../../aem/protocol/index.ts'
import type { ResultPlan } from '../../../../aem/service/index.ts'
import { BackupFile, packBackup } from '../../../../aem/service/results/backup-file.ts'
import { orderFor, temporaryDirectory } from '../fixture.ts'
import { writeTree } from '../layout.ts'

const ALL = { paths: ['/~', '/tmp'] }

function unitWith(tmp: Record<string, string>, work: Record<string, string> = {}, changes?: Partial<UnitOrder>) {
  const order = orderFor('true', changes)
  const directory = UnitDirectory.create(temporaryDirectory(), order)
  mkdirSync(join(directory.tmp, '.home'))
  writeTree(directory.tmp, tmp)
  writeTree(directory.work, work)
  const backUp = async (bytesMax: number) => {
    const [packed, file] = [await packBackup(order, directory, bytesMax), join(directory.path, 'backup')]
    writeFileSync(file, await buffer(packed.chunks()))
    return { isComplete: packed.isComplete, backup: await BackupFile.open(file) }
  }
  return { directory, results: new SandboxResults(order, directory), backUp }
}

async function list(results: UnitResults, selection: Selection): Promise<string[]> {
  const selector = new Selector(selection)
  return [...(await selector.select(await results.entries(selector)))].map(({ type, name }) => `${type} ${name}`)
}

test('only absolute paths select scratch files, in a sandbox and in its backup', async () => {
  const { results, backUp } = unitWith({ '.home/runs/a.pt': 'home', 'b.pt': 'tmp' }, { '~/c.pt': '', 'tmp/d.pt': '' })
  for (const source of [results, (await backUp(1_000)).backup]) {
    for (const selection of [{}, { paths: ['**/*.pt', '*', '~', 'tmp'] }])
      expect(await list(source, selection)).toEqual(['directory tmp', 'file tmp/d.pt', 'directory ~', 'file ~/c.pt'])
    expect(await list(source, ALL)).toEqual(['file /tmp/b.pt', 'file /~/runs/a.pt'])
    expect(await list(source, { paths: ['/~/**/*.pt'] })).toEqual(['file /~/runs/a.pt'])
  }
  expect(await text(results.read('/~/runs/a.pt', 9))).toBe('home')
})

test('caches and credentials are fetched only by name, and are not backed up', async () => {
  const names = ['/tmp/key', '/tmp/krb5cc_1000', '/tmp/torchinductor_ada/a', '/~/.nv/a', '/~/.ssh/config']
  const files = Object.fromEntries(names.map((name) => [name.replace('/tmp/', '').replace('/~', '.home'), 'private']))
  const { results, backUp } = unitWith({ ...files, key: '-----BEGIN PRIVATE KEY-----\nprivate' })
  expect(await list(results, ALL)).toEqual(names.map((name) => `cache ${name.split('/', 3).join('/')}`))
  expect(await list(results, { paths: names })).toEqual(names.map((name) => `file ${name}`))
  const { backup } = await backUp(1_000)
  expect(names.filter((name) => backup.sizeOf(name) !== undefined)).toEqual([])
})

test("roost's own files are not listed, and nothing outside the scratch files can be read", async () => {
  const run = ['/bin/sh', '-c', 'printf %s "$1" >"$TMPDIR/$0"', 'script', 'true']
  const tmp = {
    '.roost-krb5cc': 'ticket',
    '.roost-spool/a': 'a',
    'roost-code-0/a': 'a',
    'roost-0mxymbm8af.1.0/last.json': '{}',
    '.home/.bashrc': '',
    script: 'true',
    nodes: 'own',
  }
  const { results, directory } = unitWith(tmp, {}, { run })
  symlinkSync(directory.path, join(directory.tmp, '.home/.cache'))
  expect(await list(results, { paths: [...ALL.paths, '/tmp/.roost-krb5cc'] })).toEqual(['file /tmp/nodes'])
  for (const name of [
    '/tmp/.roost-krb5cc',
    '/tmp/../order',
    '/~/.cache/order',
    '/order',
    join(directory.path, 'order'),
  ])
    await expect(text(results.read(name, 9)), name).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})

test('a backup is complete without the contents of scratch files', async () => {
  const { directory, backUp } = unitWith({ a: 'x'.repeat(10), b: 'x'.repeat(20) }, { result: 'x'.repeat(45) })
  writeFileSync(directory.stream('stdout'), 'x'.repeat(40))
  const { backup, isComplete } = await backUp(100)
  expect(['result', '/tmp/a', '/tmp/b'].map((name) => backup.sizeOf(name))).toEqual([45, undefined, undefined])
  expect([await text(backup.log('stdout', 0)), isComplete]).toEqual(['x'.repeat(40), true])
})

test.each([
  ['~', '/~', '.'],
  ['~/runs/', '/~/runs', 'runs'],
  ['./~/runs', '~/runs', '~/runs'],
  ['/tmp', '/tmp', '/tmp'],
  ['$TMPDIR/*.log', '/tmp/*.log', '/tmp/*.log'],
  ['/var/tmp/project/out', 'out', '/tmp/project/out'],
])('get takes %s for %s, or for %s without a folder', (given, ...expected) => {
  const plans = [{ folder: { directory: '/var/tmp/project' } }, {}] as ResultPlan[]
  expect(plans.map((plan) => resultPathOf(plan, given))).toEqual(expected)
})
