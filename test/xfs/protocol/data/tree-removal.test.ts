import { expect, test } from 'vitest'
import { purgeTrash, removeTree } from '../../../../xfs/protocol/index.ts'
import { foundIn } from '../catalog/catalog-fixture.ts'
import { History } from '../catalog/history-fixture.ts'

function volumeWith(...paths: string[]): History {
  const volume = new History()
  for (const path of paths)
    if (path.endsWith('/')) volume.mkdir(path)
    else volume.write(path, 5)
  return volume
}

const pathsOf = (volume: History): string[] => foundIn(volume, 'true').sort()

test('removes a large tree in steps', async () => {
  const volume = volumeWith('/d/', '/d/e/', ...Array.from({ length: 1_100 }, (_, at) => `/d/e/${at}`), '/kept')
  expect(await removeTree(volume.session(), { path: '/d' })).toEqual({ removedCount: 1_000, isDone: false })
  expect(await removeTree(volume.session(), { path: '/d' })).toEqual({ removedCount: 102, isDone: true })
  expect(pathsOf(volume)).toEqual(['kept'])
})

test.each(['/', '//', '.', '/d/.', '/d/../', '/link/'])('removes nothing for the path %s', async (path) => {
  const volume = volumeWith('/d/', '/d/a')
  volume.execute({ type: 'make-link', place: { path: '/link' }, target: 'd' })
  await expect(removeTree(volume.session(), { path })).rejects.toMatchObject({
    code: path === '/link/' ? 'ENOTDIR' : 'EINVAL',
  })
  expect(pathsOf(volume)).toEqual(['d', 'd/a', 'link'])
})

test('follows no link', async () => {
  const volume = volumeWith('/d/', '/other/', '/other/a')
  volume.execute({ type: 'make-link', place: { path: '/d/link' }, target: '/other' })
  await removeTree(volume.session(), { path: '/d' })
  expect(pathsOf(volume)).toEqual(['other', 'other/a'])
})

test('a removal is undone exactly, whatever was removed before and after it', async () => {
  const volume = volumeWith('/d/', '/d/a', '/d/a', '/d/before', '/d/.git/', '/d/.git/index.lock')
  volume.removeAs(1, '/d/before')
  await removeTree(volume.session(), { path: '/d', remover: 2 })
  volume.mkdir('/d')
  volume.write('/d/after', 5)
  await removeTree(volume.session(), { path: '/d', remover: 3 })
  expect(await volume.undelete('/d', { remover: 2 })).toMatchObject({ restoredCount: 4, failures: [] })
  expect(pathsOf(volume)).toEqual(['d', 'd/.git', 'd/.git/index.lock', 'd/a'])
  await expect(volume.undelete('/d', { remover: 2 })).rejects.toMatchObject({ code: 'ENOENT' })
})

test('undoing a removal leaves a newer file in its place', async () => {
  const volume = volumeWith('/a')
  await removeTree(volume.session(), { path: '/a', remover: 1 })
  volume.write('/a', 9)
  expect(await volume.undelete('/a', { remover: 1 })).toMatchObject({ failures: [{ path: '/a', code: 'EEXIST' }] })
  expect(volume.stat('/a').sizeBytes).toBe(9)
})

test('purging a removal keeps the other entries of the trash', async () => {
  const volume = volumeWith('/d/', '/d/a', '/d/before')
  volume.removeAs(1, '/d/before')
  await removeTree(volume.session(), { path: '/d', remover: 2 })
  await purgeTrash(volume.session(), { path: '/d', remover: 2, isRecursive: true })
  expect(volume.trash().map(({ path }) => path)).toEqual(['/d/before'])
})
