import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { unitEnvironment, type UnitLocation } from '../../../aem/execution/environment.ts'
import { UnitDirectory } from '../../../aem/execution/index.ts'
import { userNameOf, writeAccountFiles } from '../../../aem/execution/user-account.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { NODE, orderFor, temporaryDirectory } from './fixture.ts'

const confinement = { hasNetwork: false, user: { uid: 7_000, gid: 7_001 }, memberName: 'ana' }

function environmentOf(changes: Partial<UnitOrder>, location: Partial<UnitLocation> = {}): Record<string, string> {
  const defaults = { node: NODE, directory: new UnitDirectory('/unit'), socketPath: undefined, confinement }
  return unitEnvironment(orderFor('true', changes), { ...defaults, ...location })
}

test.each<[Partial<UnitOrder>, string | undefined]>([
  [{}, undefined],
  [{ tasks: {} }, undefined],
  [{ requestsOneCore: true }, '1'],
  [{ cores: 6 }, '6'],
  [{ cores: 6, tasks: { count: 6 } }, '1'],
  [{ cores: 6, tasks: { count: 2 } }, '3'],
  [{ cores: 6, tasks: { count: 2, cores: 2 } }, '2'],
])('a unit with %j gets %s threads', (changes, threads) => {
  expect(environmentOf(changes)['OMP_NUM_THREADS']).toBe(threads)
})

test("the job's variables override the defaults", () => {
  expect(environmentOf({})).toMatchObject({ USER: 'ana', LOGNAME: 'ana', PYTHONUNBUFFERED: '1' })
  const env = { USER: 'me', PYTHONUNBUFFERED: '', OMP_NUM_THREADS: '9' }
  expect(environmentOf({ cores: 2, env })).toMatchObject({ ...env, LOGNAME: 'me' })
})

test("a job gets the owner's proxy, unless it has its own or no network", () => {
  const proxy = { https_proxy: 'http://proxy:3128' }
  const online = { proxy, confinement: { ...confinement, hasNetwork: true } }
  expect(environmentOf({}, online)).toMatchObject(proxy)
  expect(environmentOf({ env: { HTTPS_PROXY: 'http://mine' } }, online)).not.toHaveProperty('https_proxy')
  expect(environmentOf({}, { proxy })).not.toHaveProperty('https_proxy')
})

test('a job with a home directory of its own keeps the cache there', () => {
  const location = { cachePath: '/cache' }
  expect(environmentOf({}, location)).toMatchObject({ ROOST_CACHE: '/cache', XDG_CACHE_HOME: '/cache' })
  expect(environmentOf({ env: { HOME: '/shared/ana' } }, location)).not.toHaveProperty('XDG_CACHE_HOME')
})

test.each(['root', 'Ana María', 'a:b', ''])('the member name %j is not used as a user name', (memberName) => {
  expect(userNameOf({ ...confinement, memberName })).toBe('roost')
})

test('an image keeps its other users, and its links are not followed', () => {
  const root = temporaryDirectory()
  mkdirSync(join(root, 'etc'))
  writeFileSync(join(root, 'etc/passwd'), 'ana:x:5:5::/:/bin/sh\nweb:x:6:6::/:/bin/sh')
  writeFileSync(join(root, 'elsewhere'), 'private')
  symlinkSync(join(root, 'elsewhere'), join(root, 'etc/group'))
  const mounts = writeAccountFiles(
    new UnitDirectory(temporaryDirectory()),
    { ...confinement, image: { root, env: {} } },
    { isolator: { name: 'bubblewrap', wrap: () => [] }, home: '/work' },
  )
  expect(mounts.map(({ source }) => readFileSync(source, 'utf8'))).toEqual([
    'ana:x:7000:7001::/work:/bin/sh\nweb:x:6:6::/:/bin/sh\n',
    'ana:x:7001:\n',
  ])
})
