import { expect, test, vi } from 'vitest'
import { probeHost, type HostCapabilities } from '../../../aem/execution/index.ts'
import { USER_IDS_DEFAULT } from '../../../aem/execution/user-ids.ts'
import { quiet, startLauncher, temporaryDirectory } from './fixture.ts'

// Simulate an unprivileged daemon on a machine without cgroups or namespaces.
vi.mock('../../../aem/execution/cgroup/find.ts', () => ({ findCgroups: async () => ({ missing: ['not delegated'] }) }))
vi.mock('../../../aem/execution/isolation/find.ts', () => ({
  findIsolation: async () => ({ missing: 'no namespaces', containersProblem: 'no namespaces' }),
}))

const checksOf = (capabilities: HostCapabilities) => startLauncher({ capabilities }).launcher.checks()

test('doctor warns about each missing capability and gives a hint', async () => {
  const found = await probeHost({ root: temporaryDirectory(), images: '', offeredImages: undefined }, quiet)
  const warning = { state: 'warning', hint: expect.any(String) }
  expect(checksOf({ ...found, forkServer: undefined })).toMatchObject([
    { ...warning, name: 'limits', detail: expect.stringContaining('not delegated') },
    { ...warning, name: 'strays' },
    { ...warning, name: 'isolation', detail: expect.stringContaining('no namespaces') },
  ])
})

test.each([
  [{}, []],
  [{ containersProblem: 'containers need Perl' }, ['containers']],
  [{ isolator: undefined, users: { self: 'me', ids: USER_IDS_DEFAULT } }, ['members']],
])('doctor warns only about what is missing: %j', (changes, names) => {
  const all = { forkServer: {}, isolator: {} } as HostCapabilities
  expect(checksOf({ ...all, ...changes }).map(({ name }) => name)).toEqual(names)
})
