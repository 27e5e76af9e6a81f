import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine } from '../../support/machine.ts'
import { makeConflictingTrees, readTree } from '../conflicting-trees.ts'

/** Copies every type of entry over every other type, through the CLI and one real daemon. */

let machine: Machine
beforeAll(async () => {
  machine = new Machine()
  await machine.up()
  for (const volume of ['v', 'w']) await fs('mk', volume)
  makeConflictingTrees(local('tree'), local('old'))
  for (const volume of ['v', 'w']) await fs('put', '-r', 'tree', `${volume}:/`)
})
afterAll(() => machine.end())

const fs = (...args: string[]): Promise<unknown> =>
  machine.run('fs', ...args).then(({ status, stderr }) => {
    if (status !== 0) throw new Error(stderr)
  })
const local = (path: string): string => join(machine.home, path)

function expectReplaced(directory: string): void {
  expect(readTree(local(directory))).toEqual({ ...readTree(local('old')), tree: readTree(local('tree')) })
}

test.each([
  ['upload', 'put', 'tree'],
  ['copy', 'cp', 'v:/tree'],
  ['transfer', 'cp', 'w:/tree'],
])('%s into a volume replaces entries of every type and leaves link targets unchanged', async (name, verb, source) => {
  await fs('put', '-r', 'old', `v:/${name}`)
  await fs('rm', `v:/${name}/tree/file-over-hardLink`)
  await fs('ln', `v:/${name}/outside/file`, `v:/${name}/tree/file-over-hardLink`)
  await fs(verb, '-r', source, `v:/${name}`)
  await fs('get', '-r', `v:/${name}`)
  expectReplaced(name)
})

test('a transfer to the local disk replaces entries of every type', async () => {
  makeConflictingTrees(local('unused-1'), local('disk'))
  await fs('cp', '-r', 'v:/tree', `file://${local('disk')}`)
  expectReplaced('disk')
})

test('get replaces entries of every type with --force, and never writes through a link without it', async () => {
  makeConflictingTrees(local('unused-2'), local('got'))
  await expect(fs('get', '-r', 'v:/tree/directory-over-directoryLink', 'got/tree')).rejects.toThrow('CONFLICT')
  await fs('get', '-r', '--force', 'v:/tree', 'got')
  expectReplaced('got')
})

test('replaces a directory that is not empty only with --force', async () => {
  for (const [verb, source] of [
    ['put', 'tree'],
    ['cp', 'w:/tree'],
  ] as const) {
    await fs('mkdir', '-p', `v:/full-${verb}/tree/file-over-file/a/b`)
    await expect(fs(verb, '-r', source, `v:/full-${verb}`)).rejects.toThrow('ENOTEMPTY')
    await fs('stat', `v:/full-${verb}/tree/file-over-file/a/b`)
    await fs(verb, '-r', '--force', source, `v:/full-${verb}`)
    await fs('get', '-r', `v:/full-${verb}`)
    expect(readTree(local(`full-${verb}/tree`))).toEqual(readTree(local('tree')))
  }
})

test('follows a link that is named as the destination, and keeps a link whose replacement fails', async () => {
  await fs('mk', 'tiny', '--quota', '1KiB')
  await fs('ln', '-s', 'real', 'tiny:/link')
  await fs('put', 'tree/file-over-file', 'tiny:/link')
  writeFileSync(local('link'), 'x'.repeat(2_000))
  await expect(fs('put', 'link', 'tiny:/')).rejects.toThrow('EDQUOT')
  await fs('get', '-r', 'tiny:/')
  expect(readTree(local('tiny'))).toEqual({ link: '-> real', real: 'new' })
})
