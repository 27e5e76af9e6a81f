import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { createGrid, GridNode, POLICY } from './grid.ts'
import { buildRelease, CURRENT } from './release.ts'

const [n1, n2, n3] = createGrid()
const n4 = new GridNode('n4')
afterAll(() => Promise.all([n1, n2, n3, n4].map((node) => node.end())))

const invite = async (node: GridNode): Promise<string> => (await node.json('invite')).ticket
const policyOf = async (node: GridNode): Promise<string> => (await node.ask('/vo/policy')).text

test('a released grid migrates in place, with its members, tickets and policy', async () => {
  const release = buildRelease()
  await n1.start(release)
  const used = await invite(n1)
  await n2.start(release, '--join', used)
  await n1.text('vo policy set -', POLICY)
  await n2.stop()
  await n2.start(CURRENT)
  await expect(n2.text('invite --role node')).rejects.toThrow('upgrade roost on the machine that created the grid')
  const open = await invite(n2)

  await n1.stop()
  await n1.start(CURRENT)
  await expect
    .poll(() => n2.text('vo members'))
    .toMatch(/user-n1 +\w+ +admin +active .* n1\nuser-n2 +\w+ +member +active .* n2\n/)
  await expect(n3.text(`join ${used} --listen 127.0.0.1 --port 0 --api-port 0`)).rejects.toThrow('TICKET_USED')
  await n3.start(CURRENT, '--join', open)

  // n2 fetches certificates that the release accepts only if it knows that the first machine is back.
  await n2.untilAlive(3)
  await n4.start(release, '--join', await invite(n2))
  for (const node of [n1, n2, n4]) await node.untilAlive(4)
  expect(await invite(n4)).toMatch(/^roost1-/)
  await expect.poll(() => policyOf(n4)).toBe(POLICY)

  await n1.text('vo role user-n2 admin')
  await n1.text('vo role user-n1 member')
  await expect.poll(() => n2.text('vo members')).toMatch(/user-n1 +\w+ +member/)
  expect(await policyOf(n2)).toBe(POLICY)
  const forGroup = '@reason("staff only") forbid (principal, action, resource) unless { principal in Group::"staff" };'
  await n2.text('vo policy set -', forGroup)
  await expect.poll(() => policyOf(n4)).toContain('staff only')
  await expect(n4.text('fs mk mine')).rejects.toThrow('staff only')
  await n2.text('vo group add staff user-n2')
  await expect.poll(() => policyOf(n4)).toContain('Member::"12D3')
  await n2.text('vo policy clear')
  await expect.poll(() => policyOf(n4)).toBe('')
  // The warning names only connected peers, and a search connects to them.
  await expect.poll(async () => (await n2.ask('/find', { where: 'true', count: 4 })).nodes.length).toBe(4)
  expect((await n2.json('vo', 'revoke', 'user-n3', '--force')).warnings).toEqual([
    expect.stringContaining('upgrade it on n4'),
  ])
  expect([n1, n2, n3, n4].flatMap((node) => node.uncaught)).toEqual([])
})

test('a released grid that has lost its first machine migrates from the authority key', async () => {
  const [first, second, third] = createGrid()
  onTestFinished(async () => void (await Promise.all([first, second, third].map((node) => node.end()))))
  await first.start(buildRelease())
  await first.text('vo policy set -', POLICY)
  for (const node of [second, third]) await node.start(CURRENT, '--join', await invite(first))
  for (const node of [second, third]) {
    await expect.poll(async () => (await node.ask('/status')).nodes.alive).toBe(3)
    await expect.poll(() => policyOf(node)).toBe(POLICY)
  }
  const recover = `vo recover ${join(first.dataDir, 'vo/authority.key')}`
  await expect(second.text(recover)).rejects.toThrow('is still running')

  await first.stop()
  await expect
    .poll(async () => (await second.ask('/nodes')).nodes.find(({ name }: any) => name === 'n1')?.state)
    .not.toBe('alive')
  await expect(second.text('invite')).rejects.toThrow('roost vo recover authority.key')
  await second.text(recover)
  for (const node of [second, third])
    await expect
      .poll(() => node.text('vo members'))
      .toMatch(/user-n2 +\w+ +admin +active .* n2\nuser-n3 +\w+ +member +active .* n3\n/)
  await expect(third.text(recover)).rejects.toThrow('CONFLICT')
  expect(await invite(third)).toMatch(/^roost1-/)
  // A policy that only the authority has signed would end with this appointment.
  await second.text('vo rotate')
  expect(await policyOf(second)).toBe(POLICY)
})
