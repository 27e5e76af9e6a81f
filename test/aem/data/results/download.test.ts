import { createHash } from 'node:crypto'
import { rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { beforeEach, expect, test } from 'vitest'
import { Selector } from '../../../../aem/execution/results/index.ts'
import {
  Destination,
  download,
  encodeFiles,
  Journal,
  type Download,
  type FetchedJob,
  type FileEntry,
  type ResultEntry,
  type ResultSource,
} from '../../../../aem/data/results/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { treeOf } from './tree.ts'

type Result = ResultEntry & { readonly text?: string }

let root: string
let stateDir: string
let requested: string[]

beforeEach(() => {
  ;[root, stateDir, requested] = [temporaryDirectory(), temporaryDirectory(), []]
})

function file(name: string, text: string, fields: Partial<FileEntry> = {}): Result {
  const sha256 = createHash('sha256').update(text).digest('hex')
  return { type: 'file', name, text, bytes: text.length, sha256, mode: 0o644, mtimeMs: 1e12, ...fields }
}

/** Downloads the results of an array's elements. The stream arrives byte by byte, so that every frame is split. */
async function fetch(elements: readonly Result[][], fields: Partial<FetchedJob> = {}, attempt = 1): Promise<Download> {
  const job = { id: 'a', updates: true, after: [], ...fields }
  const source: ResultSource = {
    list: () => Readable.from([]),
    async *read({ files }) {
      const chunks = encodeFiles(files, ({ unitId, name }) => {
        requested.push(name)
        return Readable.from([Buffer.from(elements[parseInt(unitId)]!.find((one) => one.name === name)!.text!)])
      })
      for await (const chunk of chunks) for (const byte of chunk) yield Uint8Array.of(byte)
    },
  }
  const entries = elements.flatMap((results, element) => {
    const unit = { unitId: `${element}.${job.id}.${attempt}`, element, index: 0, node: 'node', hasExited: true }
    return results.map((entry) => ({ unit, replica: 'node', entry }))
  })
  const journal = new Journal(stateDir, root)
  const result = await download(
    source,
    entries,
    new Destination(root, { policy: journal.policyFor(job, entries), suffix: '.job' }),
  )
  journal.markFetched(job)
  journal.save()
  return result
}

test('merges elements, keeps each different version, and transfers nothing twice', async () => {
  const elements = ['x', 'y', 'x'].map((text, at) => [file(`own/${at}`, ''), file('same', 's'), file('log', text)])
  for (const _ of [1, 2]) await fetch(elements)
  expect(treeOf(root)).toEqual({
    'own/0': '',
    'own/1': '',
    'own/2': '',
    same: 's',
    log: 'x',
    'log.roost-element-1': 'y',
  })
  expect(requested).toHaveLength(6)
})

test('replaces an input only if it is the one that the job started with', async () => {
  for (const name of ['sent', 'edited', 'unsent']) writeFileSync(join(root, name), 'old')
  const base = { bytes: 3, mtimeMs: statSync(join(root, 'sent')).mtimeMs }
  await fetch([
    [file('sent', 'new', { base }), file('edited', 'new', { base: { ...base, mtimeMs: 1 } }), file('unsent', 'new')],
  ])
  expect(treeOf(root)).toEqual({ sent: 'new', edited: 'old', 'edited.job': 'new', unsent: 'old', 'unsent.job': 'new' })
})

test("replaces an earlier job's result only if the job started from it and it was not edited", async () => {
  await fetch([[file('one', 'a'), file('two', 'a')]])
  writeFileSync(join(root, 'two'), 'mine')
  await fetch([[file('one', 'b'), file('two', 'b')]], { id: 'b', after: ['a'] })
  await fetch([[file('one', 'c')]], { id: 'c' })
  expect(treeOf(root)).toEqual({ one: 'b', 'one.job': 'c', two: 'mine', 'two.job': 'b' })
})

test('keeps an earlier result if the job started from an older version of it', async () => {
  await fetch([[file('epoch', '90')]])
  await fetch([[file('epoch', '15', { base: { bytes: 2, mtimeMs: 1 } })]], { id: 'b' })
  expect(treeOf(root)).toEqual({ epoch: '90', 'epoch.job': '15' })
})

test('a running unit updates its own file, but another attempt does not', async () => {
  for (const epoch of ['80', '90']) await fetch([[file('epoch', epoch)]])
  await fetch([[file('epoch', '5')]], {}, 2)
  expect(treeOf(root)).toEqual({ epoch: '90', 'epoch.job': '5' })
})

test('a chain continues from a result that an unrelated job had written too', async () => {
  for (const id of ['other', 'a']) await fetch([[file('state', 'same')]], { id })
  await fetch([[file('state', 'next')]], { id: 'b', after: ['a'] })
  expect(treeOf(root)).toEqual({ state: 'next' })
})

test('the later job of a chain wins, in whatever order they are fetched', async () => {
  for (const id of ['a', 'b', 'a']) await fetch([[file('state', id)]], { id, after: id === 'b' ? ['a'] : [] })
  expect(treeOf(root)).toEqual({ state: 'b' })
})

test('neither names nor links lead out of the directory', async () => {
  const outside = temporaryDirectory()
  symlinkSync(outside, join(root, 'exit'))
  const links = [outside, '../..', 'up/..'].map((target): Result => ({ type: 'link', name: 'sub/link', target }))
  const names = ['../x', `${outside}/x`, 'a/../../x'].map((name) => file(name, '!'))
  const { skipped } = await fetch([[...links, ...names, file('exit/x', '!')]])
  expect(skipped).toHaveLength(6)
  expect([treeOf(outside), treeOf(root)]).toEqual([{}, { exit: `-> ${outside}`, 'exit.job/x': '!' }])
})

test('keeps a result whose name is a directory here, or leaves no room for a suffix', async () => {
  const long = 'é'.repeat(127)
  await fetch([
    [file('d/x', '1'), file(long, '2')],
    [file('d', '3'), file(long, '4')],
  ])
  expect(Object.values(treeOf(root)).toSorted()).toEqual(['1', '2', '3', '4'])
})

test('refuses more data than was listed, and leaves no partial file', async () => {
  const { skipped } = await fetch([[file('good', 'fine'), file('bad', 'too long', { bytes: 2 })]])
  expect([skipped[0]?.error?.code, treeOf(root)]).toEqual(['MESSAGE_MALFORMED', { good: 'fine' }])
})

test('files in a git directory are selected only by name', () => {
  const entries = ['.git/config', 'sub/.GIT/config', 'sub/.git', '.gitignore'].map((name) => file(name, ''))
  const selected = (paths?: string[]): string[] => new Selector({ paths }).select(entries).map(({ name }) => name)
  expect([selected(), selected(['sub']), selected(['.git'])]).toEqual([['.gitignore'], [], ['.git/config']])
})

test.each(['.', 'result'])('forgets the fetched jobs after %s is removed and nothing is left', async (name) => {
  await fetch([[file('result', 'new')]])
  expect(new Journal(stateDir, root).hasFetched('a')).toBe(true)
  rmSync(join(root, name), { recursive: true })
  await fetch([[file('other', 'new')]], { id: 'b' })
  expect(new Journal(stateDir, root).hasFetched('a')).toBe(false)
})
