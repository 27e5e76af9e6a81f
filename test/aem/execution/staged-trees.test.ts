import { mkdirSync, readdirSync, statSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { missingOutputs } from '../../../aem/data/disk/index.ts'
import { parseJobText } from '../../../aem/description/index.ts'
import { listOutputs, Patterns } from '../../../aem/execution/index.ts'
import { fetchTree, type Wanted } from '../../../aem/execution/staging/volume-inputs.ts'
import { temporaryDirectory } from './fixture.ts'
import { writeTree } from './layout.ts'

function treeWith(files: readonly string[], links: Readonly<Record<string, string>>): string {
  const root = writeTree(temporaryDirectory(), Object.fromEntries(files.map((name) => [name, ''])))
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(root, name))
  return root
}

test.each([
  ['run', ['run/.attrs', 'run/9/a'], ['run/last']],
  ['ru*', ['run/.attrs', 'run/9/a'], ['run/last']],
  ['run/**', ['run/9/a'], ['run/last']],
  ['run/last', ['run/last/a'], []],
  ['other', [], ['error other/data']],
  ['broken', [], ['error broken']],
  ['empty', [], ['empty']],
  ['{run/9/a,}', ['run/9/a'], []],
])('the output %s stands for %j and reports %j', async (pattern, names, reported) => {
  const sandbox = treeWith(['run/.attrs', 'run/9/a', 'run/.git/config'], { 'run/last': '9', broken: 'nowhere' })
  for (const name of ['empty', 'other']) mkdirSync(join(sandbox, name))
  symlinkSync('../run', join(sandbox, 'other/data'))
  const { files, skipped = [] } = await listOutputs(sandbox, [pattern])
  expect(files.map(({ name }) => name)).toEqual(names)
  expect(skipped.map(({ name, isError }) => (isError ? `error ${name}` : name))).toEqual(reported)
})

test.each(['out/../a', 'out/.GIT/config', 'outer'])('the output directory `out` does not stand for %s', (name) =>
  expect(Patterns.of(['out']).matches(name)).toBe(false),
)

test.each([
  [['a', 'd', 'b', '*.png', '{c,}'], ['a', 'd/x'], true, ['b']],
  [['a', 'b'], ['a'], false, []],
  [['a', '*.png', '{c,}'], [], false, ['a', '*.png']],
])('of the outputs %j, with %j found (whole job: %s), %j are missing', (patterns, found, isWholeJob, missing) =>
  expect(missingOutputs(patterns, found, isWholeJob)).toEqual(missing),
)

test('the OutputSandbox of a submitted JDL job is optional', () => {
  const text = 'Executable = "a"; OutputSandbox = { "core", "*.log" };'
  const { out } = parseJobText(text, 'job.jdl', undefined, { directory: '/project' }).description.stage
  expect([missingOutputs(out, [], true), Patterns.of(out).matches('core')]).toEqual([[], true])
})

/** Stages `data` of a local tree through the interface of volumes and servers, and returns the sandbox's names. */
async function stage(root: string): Promise<string[]> {
  const sandbox = temporaryDirectory()
  const tree: Parameters<typeof fetchTree>[0] = {
    async *below(path, onSkipped) {
      if (!statSync(path, { throwIfNoEntry: false })) return yield { name: '', isDirectory: false }
      for (const entry of readdirSync(path, { withFileTypes: true }))
        if (entry.isSymbolicLink()) onSkipped?.(entry.name, 'it is a link')
        else yield { name: entry.name, isDirectory: false }
    },
    open: async () => ({ sizeBytes: 0, tag: '', read: async function* () {} }),
  }
  const preparePath = async (name: string): Promise<string> => {
    mkdirSync(dirname(join(sandbox, name)), { recursive: true })
    return join(sandbox, name)
  }
  const wanted = { remote: { name: 'in', url: 'v:/data' }, preparePath, signal: new AbortController().signal }
  await fetchTree(tree, join(root, 'data'), wanted as Wanted)
  return readdirSync(sandbox, { recursive: true, encoding: 'utf8' }).toSorted()
}

test('a staged input has what its links lead to, or fails', async () => {
  const files = ['data/a', 'shared/b']
  expect(await stage(treeWith(files, { 'data/val': '../shared' }))).toEqual(['in', 'in/a', 'in/val', 'in/val/b'])
  await expect(stage(treeWith(files, { 'data/val': 'nowhere' }))).rejects.toThrow('"val": it is a link; repair')
  await expect(stage(treeWith(files, { 'data/self': '.' }))).rejects.toThrow('cycle')
})
