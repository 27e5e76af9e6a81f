import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'

/** Unreplicated job logs leave the ledger as the only thing that needs a majority. */
const CONFIG = 'plugins: { aem: { cores: 4, copies: 1 } }\n'

describe.skipIf(NO_OWNERS)('quotas in a grid of three Unix users', () => {
  let grid: OwnersGrid
  let [alice, bob, carol] = [] as unknown as [Owner, Owner, Owner]

  const quotaAt = async (at: Owner, name: string): Promise<any> =>
    (await at.ask('/vo/quotas')).quotas.find((one: any) => one.name === name)
  const submit = async (by: Owner, cores: number): Promise<string> =>
    (await by.json('submit', by.write('job.yaml', `run: sleep 900\ncores: ${cores}\nwhere: Name == "${by.name}-pc"\n`)))
      .id
  const untilJob = (at: Owner, id: string, state: string): Promise<void> =>
    until(`the job is ${state}`, async () => (await at.ask(`/aem/jobs/${id}`)).state === state)
  const untilWhy = (at: Owner, id: string, text: string): Promise<void> =>
    until(`why says: ${text}`, async () => (await at.json('why', id)).headline.includes(text))

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice', { config: CONFIG })
    bob = await grid.add('bob', { config: CONFIG })
    carol = await grid.add('carol', { config: CONFIG })
  })
  afterAll(() => grid.end())

  test('the minority side of a partition cannot create a ledger', async () => {
    for (const { daemon } of [bob, carol]) daemon!.kill('SIGSTOP')
    const { stderr } = await alice.run('vo', 'quota', 'set', 'bob', '--cores', '1')
    for (const { daemon } of [bob, carol]) daemon!.kill('SIGCONT')
    expect(stderr).toContain('only 1 of 3 answered')
    for (const owner of grid.owners) await owner.untilAlive(3)
    await grid.untilAll(
      'all nodes answer again',
      async (each) => (await each.ask('/find', { where: 'true', count: 3 })).nodes.length === 3,
    )
  })

  test('only an admin sets quotas, and every member sees them by name', async () => {
    expect((await bob.run('vo', 'quota', 'set', 'bob', '--cores', '99')).stderr).toContain('DENIED')
    await alice.json('vo', 'role', 'carol', 'admin')
    await alice.json('vo', 'group', 'add', 'physics', 'bob', 'carol')
    await until(
      'a majority answers',
      async () =>
        (await alice.run('vo', 'quota', 'set', 'alice', '--core-hours', '0.002', '--period', 'year')).status === 0,
    )
    await alice.json('vo', 'quota', 'set', '--group', 'physics', '--cores', '3', '--storage', '100KiB')
    await grid.untilAll('the quotas are in force', async (each) => (await quotaAt(each, 'physics'))?.used !== undefined)
    expect((await bob.run('vo', 'quota')).stdout).toMatch(/physics +group +\S\/3 +- +- +(\?|\S+ \w+)\/100 KiB/)
    expect((await bob.run('run', '--cores', '4', '--', 'true')).stderr).toContain(
      'the quota of group physics is 3 cores: 4 requested (QUOTA_EXCEEDED)',
    )
  })

  test('a job without a time limit is stopped when the core-hours are used up', async () => {
    const id = await submit(alice, 1)
    await untilJob(alice, id, 'timeout')
    expect((await alice.ask(`/aem/jobs/${id}`)).reason).toMatch(/the quota of alice is 0.002 core-hours .* used up/)
  })

  test("two members' volumes share the group's storage", async () => {
    const put = (by: Owner) => by.run('fs', 'put', by.write('input', 'x'.repeat(60 * 1024)), `${by.name}:/data`)
    for (const owner of [bob, carol]) await owner.json('fs', 'mk', owner.name)
    expect(await put(bob)).toMatchObject({ status: 0 })
    expect((await put(carol)).stderr).toMatch(/the quota of group physics is 100 KiB of storage: .* 60 KiB requested/)
    expect(await bob.run('fs', 'rm', 'bob:/data')).toMatchObject({ status: 0 })
    await until('the deletion is counted', async () => (await quotaAt(carol, 'physics')).used?.storageBytes === 0)
    expect(await put(carol)).toMatchObject({ status: 0 })
  })

  test('the quota holds without the first machine, on a machine that is cut off, and after a recovery', async () => {
    const first = await submit(bob, 2)
    await untilJob(bob, first, 'running')
    await until('the ledger has three replicas', async () => (await bob.ask('/vo/quotas')).ledger.replicas.length === 3)
    await alice.kill(alice.daemon!)
    const second = await submit(carol, 2)
    await untilWhy(carol, second, 'the quota of group physics is 3 cores: 2 in use, 2 requested')
    expect(await bob.run('cancel', first)).toMatchObject({ status: 0 })
    await untilJob(carol, second, 'running')

    await bob.kill(bob.daemon!)
    const third = await submit(carol, 1)
    await untilWhy(carol, third, 'the quota ledger is unavailable')
    await carol.json('vo', 'quota', 'recover', '--force')
    await untilJob(carol, third, 'running')
    await until('both jobs are counted', async () => (await quotaAt(carol, 'physics')).used?.cores === 3)
  })
})
