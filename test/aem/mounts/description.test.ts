import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { leadsIntoVolume } from '../../../aem/data/disk/index.ts'
import { NETWORK_PATHS, SYSTEM_PATHS } from '../../../aem/execution/isolation/isolator.ts'
import { readDescription, requirementOf, volumesOf } from '../../../aem/protocol/index.ts'

const read = (mounts: unknown, more = {}) => readDescription({ run: 'true', mounts, ...more })

test.each([
  ['home:/', { path: '/', directory: 'home' }],
  ['home:/a/data/:ro', { path: '/a/data', directory: 'data', isReadOnly: true }],
  ['home:/year=2026=/mnt//a b/.:rw', { path: '/year=2026', directory: '/mnt/a b' }],
  [
    { from: 'home:/a', at: './x=y', 'read-only': true },
    { path: '/a', directory: 'x=y', isReadOnly: true },
  ],
])('reads the mount %j', (written, mount) => {
  expect(read([written]).mounts).toEqual([{ volume: 'home', ...mount }])
})

test.each([
  [['home'], 'expected VOLUME:/PATH'],
  [[7], 'expected VOLUME:/PATH'],
  [['home:/=.'], 'must be an absolute path'],
  [['home:/=~/data'], 'must be an absolute path'],
  [['home:/=a/../..'], 'may not contain `..`'],
  [['home:/=/a', 'work:/=/a/b'], 'overlaps the mount at /a'],
  [Array.from({ length: 9 }, (_, index) => `home:/${index}`), 'at most 8'],
])('refuses the mounts %j', (mounts, message) => {
  expect(() => read(mounts)).toThrow(message)
})

test('refuses a mount in or above anything that isolation takes from the host', () => {
  for (const path of [
    '/',
    '/tmp',
    '/run',
    '//etc/.',
    ...[...SYSTEM_PATHS, ...NETWORK_PATHS].flatMap((one) => [one, `${one}/x`]),
  ])
    expect(() => read(`home:/=${path}`), path).toThrow("belongs to the node's system")
})

test("refuses a mount where the host's name services keep their users, except in a container", () => {
  for (const path of ['/var/lib', '/var/lib/sss/mc', '/var/lib/extrausers', '/var/db', '/run/userdb', '/run/host']) {
    expect(() => read(`home:/=${path}`), path).toThrow("belongs to the node's system")
    expect(read(`home:/=${path}`, { container: 'debian' }).mounts).toMatchObject([{ directory: path }])
  }
  for (const directory of ['/var/home/alice/grid', '/run/user/1000/grid', '/runs', '/variants', 'var/lib'])
    expect(read(`home:/=${directory}`).mounts).toMatchObject([{ directory }])
})

test('runs in place only inside one of the mounts', () => {
  const stage = { here: true, mounted: true, directory: '/data/a' }
  expect(read('home:/=/data', { stage }).stage.mounted).toBe(true)
  expect(() => read('home:/=/dat', { stage })).toThrow('must be inside one of')
  expect(() => read(['home:/=/data', 'work:/'], { stage })).toThrow('give an absolute directory')
})

test('needs a grant, and a node that can mount', () => {
  expect(volumesOf(read('home:/'))).toEqual(['home'])
  expect(requirementOf(read('home:/'))).toContain('Mounts == true')
})

test('finds a mount behind symbolic links', () => {
  const root = mkdtempSync(join(tmpdir(), 'roost-test-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [name, target] of Object.entries({ near: 'mount/a', far: `${root}/near`, loop: 'loop' }))
    symlinkSync(target, join(root, name))
  const leadsIn = (name: string): boolean => leadsIntoVolume(`${root}/${name}`, [{ directory: `${root}/mount` }])
  expect(['mount', 'far/b', 'mount/../b', 'mounted', 'loop'].map(leadsIn)).toEqual([true, true, true, false, false])
})
