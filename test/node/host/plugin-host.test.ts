import { afterEach, describe, expect, test } from 'vitest'
import type { Host, Log, Plugin, RunningPlugin } from '../../../overlay/contract/index.ts'
import { PluginHost, type MakeHost } from '../../../node/host/index.ts'

let happened: string[] = []
afterEach(() => {
  happened = []
})

const log: Log = { debug() {}, info() {}, warn() {}, error() {} }

/** PluginHost never inspects a `Host`, so this one has only what the test plugins read. */
const makeHost: MakeHost = async (plugin, service) => ({
  host: { service } as unknown as Host,
  release: async () => void happened.push(`release ${plugin.name}`),
})

interface Toy {
  name: string
  needs?: string[]
  uses?: string[]
  provides?: string[]
  start?(host: Host): Promise<Partial<RunningPlugin>>
}

function toy({ name, needs = [], uses = [], provides = [], start }: Toy): Plugin {
  return {
    name,
    version: '1.0.0',
    needs,
    uses,
    provides,
    async start(host) {
      happened.push(`start ${name}`)
      const stop = async () => void happened.push(`stop ${name}`)
      return {
        services: Object.fromEntries(provides.map((service) => [service, `${service} of ${name}`])),
        stop,
        ...(await start?.(host)),
      }
    },
  }
}

function makePluginHost(): PluginHost {
  return new PluginHost({ makeHost, log })
}

describe('order', () => {
  test('starts plugins after their dependencies and stops them in reverse', async () => {
    const plugins = makePluginHost()
    await plugins.start([
      toy({ name: 'c', needs: ['b'] }),
      toy({ name: 'b', needs: ['a'], provides: ['b'] }),
      toy({ name: 'a', provides: ['a'] }),
    ])
    await plugins.stop()
    expect(happened.filter((line) => !line.startsWith('release'))).toEqual([
      'start a',
      'start b',
      'start c',
      'stop c',
      'stop b',
      'stop a',
    ])
  })

  test('starts a plugin after its optional dependencies, or without them if they are absent', async () => {
    const plugins = makePluginHost()
    const served: unknown[] = []
    const start = async ({ service }: Host): Promise<object> => {
      served.push(service('b'), service('nowhere'))
      return {}
    }
    await plugins.start([
      toy({ name: 'a', uses: ['b', 'nowhere'], provides: ['a'], start }),
      toy({ name: 'b', provides: ['b'] }),
    ])
    expect(happened).toEqual(['start b', 'start a'])
    expect(served).toEqual(['b of b', undefined])
  })

  test('starts plugins whose optional dependencies form a cycle', async () => {
    const plugins = makePluginHost()
    await plugins.start([
      toy({ name: 'a', uses: ['b'], provides: ['a'] }),
      toy({ name: 'b', uses: ['a'], provides: ['b'] }),
    ])
    expect(happened).toEqual(['start a', 'start b'])
  })

  test('fails all plugins in a cycle of required dependencies, and names the dependency', async () => {
    const plugins = makePluginHost()
    await plugins.start([
      toy({ name: 'a', needs: ['b'], provides: ['a'] }),
      toy({ name: 'b', needs: ['a'], provides: ['b'] }),
      toy({ name: 'c' }),
    ])
    expect(happened).toEqual(['start c'])
    expect(plugins.failure('a')?.message).toContain('from b')
    expect(plugins.states().map(({ name, state }) => `${name} ${state}`)).toContain('c running')
  })

  test('rejects a second provider of the same service', async () => {
    const plugins = makePluginHost()
    await plugins.start([toy({ name: 'a', provides: ['s'] }), toy({ name: 'b', provides: ['s'] })])
    expect(plugins.failure('a')).toBeUndefined()
    expect(plugins.failure('b')?.message).toContain('a already provides s')
  })
})

describe('failure', () => {
  const broken = toy({ name: 'broken', provides: ['s'], start: () => Promise.reject(new Error('no such device')) })

  test('releases a plugin that fails to start, while the others run and stop normally', async () => {
    const plugins = makePluginHost()
    await plugins.start([toy({ name: 'a' }), broken, toy({ name: 'z' })])
    expect(plugins.states().map(({ name, state, error }) => [name, state, error?.code])).toEqual([
      ['a', 'running', undefined],
      ['broken', 'failed', 'PLUGIN_FAILED'],
      ['z', 'running', undefined],
    ])
    expect(plugins.failure('broken')?.message).toContain('no such device')
    expect(happened).toContain('release broken')
    await plugins.stop()
    expect(happened.slice(-4)).toEqual(['stop z', 'release z', 'stop a', 'release a'])
  })

  test('fails the dependents of a failed plugin and names the missing service', async () => {
    const plugins = makePluginHost()
    await plugins.start([broken, toy({ name: 'user', needs: ['s'] })])
    expect(plugins.failure('user')?.message).toContain('needs s')
    expect(happened).not.toContain('start user')
  })

  test('stops a plugin that does not provide a declared service', async () => {
    const plugins = makePluginHost()
    await plugins.start([toy({ name: 'liar', provides: ['s'], start: async () => ({ services: {} }) })])
    expect(plugins.failure('liar')?.message).toContain('does not provide')
    expect(happened).toEqual(['start liar', 'stop liar', 'release liar'])
  })

  test('stops the other plugins if one throws while stopping', async () => {
    const plugins = makePluginHost()
    await plugins.start([
      toy({ name: 'a' }),
      toy({ name: 'b', start: async () => ({ stop: () => Promise.reject(new Error('stuck')) }) }),
    ])
    await plugins.stop()
    expect(happened).toEqual(['start a', 'start b', 'release b', 'stop a', 'release a'])
  })
})

test('gives a service only to plugins that declared it', async () => {
  const seen: unknown[] = []
  const plugins = makePluginHost()
  await plugins.start([
    toy({ name: 'a', provides: ['s'] }),
    toy({ name: 'b', needs: ['s'], start: async (host) => (seen.push(host.service('s')), {}) }),
    toy({ name: 'c', start: async (host) => (host.service('s'), {}) }),
  ])
  expect(seen).toEqual(['s of a'])
  expect(plugins.failure('c')?.message).toContain('without declaring it')
})
