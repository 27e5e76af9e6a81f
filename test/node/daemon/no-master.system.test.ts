import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'

async function text(owner: Owner, command: string): Promise<string> {
  const { status, stdout, stderr } = await owner.run(...command.split(' '))
  if (status !== 0) throw new Error(`roost ${command}: ${stderr}`)
  return stdout
}

// The tests share one grid and build on each other.
describe.skipIf(NO_OWNERS)('a grid of different Unix users that loses its first machine', () => {
  let grid: OwnersGrid
  let [alice, bob, carol, worker] = [] as unknown as [Owner, Owner, Owner, Owner]
  let imageTicket: string

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice')
    bob = await grid.add('bob', { node: 'bob', settings: { ROOST_PORT: '0' } })
    carol = await grid.add('bob', { node: 'lab-7' })
  }, 300_000)
  afterAll(() => grid.end())

  const untilListed = (what: string, holds: (members: any[]) => boolean): Promise<void> =>
    grid.untilAll(what, async (owner) => holds((await owner.ask('/vo/members')).members))

  test('tells two people with the same name apart', async () => {
    await expect(text(alice, 'vo role bob admin')).rejects.toThrow(/ID_AMBIGUOUS.*bob@bob.*bob@lab-7/s)
    await expect(text(alice, 'vo rename bob@lab-7 alice')).rejects.toThrow('another member is named alice')
    await text(alice, 'vo rename bob@lab-7 carol')
    await untilListed('the new name is known', (members) => members.some(({ name }) => name === 'carol'))
  })

  test('keeps its last admin and her machine', async () => {
    for (const command of ['vo revoke alice', 'vo revoke alice-pc', 'vo role alice node-only'])
      await expect(text(alice, command)).rejects.toThrow('last admin')
  })

  test('does not start a twin from a restored authority key', async () => {
    imageTicket = await text(alice, 'invite --uses 50 --role node --label Site=lyon')
    await text(alice, 'vo backup lab.recovery')
    await grid.untilAll('the backup is known', async (owner) => (await owner.ask('/vo/members')).hasBackup)
    carol.write('lab.recovery', readFileSync(join(alice.home, 'lab.recovery')), 0o600)
    const key = readFileSync(join(alice.dataDir, 'vo/authority.key'))
    await alice.kill(alice.daemon!)
    rmSync(alice.dataDir, { recursive: true })
    alice.write('data/vo/authority.key', key, 0o600)
    await expect(text(alice, 'up')).rejects.toThrow('belongs to an existing grid')
    await expect(text(bob, `vo recover ${bob.write('authority.key', key, 0o600)}`)).rejects.toThrow('CONFLICT')
  })

  test("forms again after all survivors restart, and redeems the lost machine's ticket", async () => {
    await Promise.all([bob, carol].map((owner) => owner.kill(owner.daemon!, 'SIGTERM')))
    await grid.start(bob)
    await grid.start(carol)
    worker = await grid.user('worker', { settings: { ROOST_TICKET: imageTicket } })
    await grid.start(worker, '--join', 'env')
    expect((await worker.ask(`/nodes/${worker.id}`)).attributes.Site).toBe('lyon')
    await grid.untilAll('the use is counted', async (owner) =>
      (await owner.ask('/vo/tickets')).tickets.some((one: any) => one.uses === 50 && one.usedCount === 1),
    )
    await expect(text(worker, 'invite')).rejects.toThrow('NOT_MEMBER')
    await expect(text(worker, 'vo role bob admin')).rejects.toThrow('only an admin')
  })

  test('shows and accepts names in job and file commands', async () => {
    // Otherwise the lost machine could still be chosen as a replica.
    for (const owner of grid.running()) await owner.untilAlive(3)
    bob.write('job.yaml', JSON.stringify({ name: 'waits', run: 'true', where: 'Name == "none"' }))
    await until('bob has submitted a job', async () => (await text(bob, 'submit --key one job.yaml')) !== '')
    await until('carol sees the job', async () => /waits .* bob /.test(await text(carol, 'ps --user bob')))
    await expect(text(carol, 'usage --user bbo')).rejects.toThrow('MEMBER_NOT_FOUND')
    await text(carol, 'fs mk notes --copies 1')
    await text(carol, 'fs mkdir notes:/shared')
    await text(carol, 'fs chown bob notes:/shared')
    expect(await text(carol, 'fs ls -l notes:/')).toMatch(/ bob .* shared/)
    expect(await text(carol, 'fs acl notes:/ user:bob:rx')).toContain('r-x  # bob')
    await text(carol, 'fs group notes lab bob')
    expect(await text(carol, 'fs group notes lab')).toContain('(bob)')
  })

  test('recovers administration, and keeps a machine whose ticket a revoked member redeemed', async () => {
    await text(carol, 'vo recover lab.recovery')
    await text(carol, `vo tickets cancel ${imageTicket}`)
    expect((await carol.json('vo', 'tickets')).tickets).toEqual([])
    expect(await text(carol, 'vo revoke alice bob --force')).toMatch(/still in the grid: carol .*, worker-pc /)
    await untilListed('the revocation is known', (members) =>
      members.some(({ name, state }) => name === 'bob' && state === 'revoked'),
    )
    await expect(text(bob, 'invite')).rejects.toThrow('CREDENTIAL_REVOKED')
    expect(await text(worker, 'vo members')).toMatch(/node +active .* alice +worker-pc/)
    expect(grid.owners.flatMap(({ uncaught }) => uncaught)).toEqual([])
  })
})
