import { once } from 'node:events'
import { request } from 'node:http'
import { connect, createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { SOCKET_NAME } from '../../../node/data/index.ts'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'

const POLICY = `@id("short") @reason("at most 1 hour")
forbid (principal in Group::"students", action == Action::"job.submit", resource) when { resource.timeLimitSeconds > 3600 };
@id("lyon") forbid (principal == Member::"bob", action == Action::"job.submit", resource)
unless { context.node.labels.contains("Site=lyon") };
@id("admins") forbid (principal, action in [Action::"job.reserve", Action::"vo.invite", Action::"app.publish"], resource)
unless { principal in Role::"admin" };
@id("private") forbid (principal, action == Action::"app.connect", resource) unless { principal in context.node.owners };
`

describe.skipIf(NO_OWNERS)('policies in a grid with different owners', () => {
  let grid: OwnersGrid
  let alice: Owner
  let bob: Owner
  let ticket: string
  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice')
    await alice.json('vo', 'inviters', 'add', 'everyone')
    bob = await grid.add('bob')
    ticket = (await bob.json('invite')).ticket
    await alice.json('vo', 'group', 'add', 'students', 'bob')
    await alice.json('vo', 'policy', 'set', alice.write('policy.cedar', POLICY))
    await grid.untilAll('the policy has arrived', async (each) => (await each.ask('/vo/policy')).text === POLICY)
  })
  afterAll(() => grid.end())

  const failure = async (owner: Owner, line: string): Promise<string> => {
    const { status, stderr } = await owner.run(...line.split(' '))
    expect(status).not.toBe(0)
    return stderr
  }

  test('a forbidden request fails at once with its rule, also after a bad policy file', async () => {
    const bad = alice.write('bad.cedar', '\uFEFF// draft\r\nforbid (principal action, resource);\r\n')
    expect(await failure(alice, `vo policy set ${bad}`)).toContain('bad.cedar:2:')
    expect(await failure(bob, 'run -- true')).toContain('at most 1 hour (rule "short")')
    for (const line of ['invite', 'reserve create --from 1h --for 1h', 'app publish web --port 9'])
      expect(await failure(bob, line)).toContain('rule "admins"')
    const cases = bob.write('cases', 'deny bob vo.invite\nallow bob job.submit\n')
    expect(await bob.run('vo', 'policy', 'test', bob.write('draft', POLICY), cases)).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/cases:2: .*"short".*1 passed, 1 failed/s),
    })
  })

  test("a job waits until the grid policy, the node's rules and its program all allow it", async () => {
    const program = alice.write(
      'authorize',
      '#!/bin/sh\nif grep -q \'"name":"bob"\'; then echo ask alice first; exit 1; fi\n',
      0o755,
    )
    const rules = alice.write('mine.cedar', '@id("mine") forbid (principal in Group::"students", action, resource);')
    const submitted = await bob.run('submit', bob.write('job.yaml', 'run: exit 0\nlimits: { time: 10m }\n'))
    expect(submitted.stderr).toContain('rule "lyon"')
    const id = submitted.stdout.trim()
    const untilWhy = (text: string) =>
      until(`why says ${text}`, async () => (await bob.json('why', id)).headline.includes(text))
    await untilWhy('rule "lyon"')
    await alice.json('node', 'policy', 'set', rules, '--program', program)
    await alice.json('node', 'label', 'Site=lyon')
    await untilWhy(`the node's own policy forbids job.submit: rule "mine"`)
    await alice.json('node', 'policy', 'set', '/dev/null')
    await untilWhy('ask alice first')
    await alice.json('node', 'policy', 'clear')
    expect((await bob.run('wait', id)).status).toBe(0)
    expect((await bob.ask(`/aem/jobs/${id}`)).units).toMatchObject([{ node: alice.id }])
  })

  test('a ticket from before the rule admits no one', async () => {
    expect(await failure(await grid.user('carol'), `up --join ${ticket}`)).toContain('rule "admins"')
  })

  test('the publishing node refuses a forbidden connection', async () => {
    const server = createServer((socket) => socket.on('error', () => {}).end('hello')).listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    await alice.json(
      'app',
      'publish',
      'web',
      '--allow',
      'bob',
      '--port',
      String((server.address() as AddressInfo).port),
    )
    await until('bob finds it', () =>
      bob.ask('/applications/web').then(
        (reply) => 'applications' in reply,
        () => false,
      ),
    )
    const firstEvent = async (owner: Owner): Promise<unknown> => {
      const tunnel = request({
        socketPath: join(owner.dataDir, SOCKET_NAME),
        method: 'POST',
        path: '/applications/web/tunnel',
        headers: { 'content-type': 'application/json' },
      })
      const [response] = await once(tunnel.end('{"port":0}'), 'response')
      const lines = createInterface(response)
        .on('error', () => {})
        [Symbol.asyncIterator]()
      const next = async () => JSON.parse((await lines.next()).value!)
      connect((await next()).port, '127.0.0.1')
        .on('error', () => {})
        .resume()
      return next().finally(() => response.destroy())
    }
    expect(await firstEvent(alice)).toMatchObject({ type: 'connected' })
    expect(await firstEvent(bob)).toMatchObject({ code: 'DENIED', message: expect.stringContaining('rule "private"') })
  })

  test('an admin can replace a policy that forbids admins everything', async () => {
    await alice.json(
      'vo',
      'policy',
      'set',
      alice.write('all.cedar', 'forbid (principal in Role::"admin", action, resource);'),
    )
    expect(await alice.json('vo', 'policy', 'explain', 'alice', 'vo.invite')).toMatchObject({ decision: 'deny' })
    await alice.json('vo', 'policy', 'clear')
    expect((await alice.json('invite')).ticket).toMatch(/^roost/)
  })
})
