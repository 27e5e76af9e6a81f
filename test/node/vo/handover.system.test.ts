import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid } from '../../support/owners.ts'

test.skipIf(NO_OWNERS)("an admin hands over the volumes and jobs of a member who has lost a laptop's key", async () => {
  const grid = new OwnersGrid()
  onTestFinished(() => grid.end())
  const alice = await grid.add('alice', { config: 'plugins: { aem: { cores: 4 } }' })
  const bob = await grid.user('bob')
  await bob.json('join', '--client', (await alice.json('invite')).ticket)
  const carol = await grid.user('carol')
  await carol.json('join', '--client', (await alice.json('invite')).ticket)
  const reaches = (id: string, state: string): Promise<void> =>
    until(`job ${id} is ${state}`, async () => (await alice.ask(`/aem/jobs/${id}`)).state === state)
  const submit = async (job: object): Promise<string> =>
    (await bob.json('submit', bob.write('job.json', JSON.stringify(job)))).id

  await bob.json('fs', 'mk', 'thesis')
  await bob.json('fs', 'mk', 'vault', '--encrypted')
  await bob.json('fs', 'put', bob.write('draft.txt', 'chapter 1\n', 0o600), 'thesis:/')
  const finished = await submit({ run: 'echo old log; echo 42 >answer.txt', stage: { out: ['answer.txt'] } })
  await reaches(finished, 'done')
  await bob.json('reserve', 'create', '--for', '1h', '--name', 'course')
  const running = await submit({ run: 'sleep 600' })
  await reaches(running, 'running')
  const queued = await submit({
    run: 'cat draft.txt',
    hold: true,
    stage: { from: { 'draft.txt': 'thesis:/draft.txt' } },
  })
  expect((await carol.run('logs', finished)).stderr).toContain('DENIED')
  expect((await carol.run('fs', 'cat', 'thesis:/draft.txt')).stderr).toContain('EACCES')
  expect((await carol.run('vo', 'handover', 'bob', 'carol')).stderr).toContain('only an admin')

  const { stdout, stderr } = await alice.run('vo', 'handover', 'bob', 'carol')
  expect(stdout, stderr).toContain('volumes   thesis, vault\n')
  expect(stdout).toContain(`${running} running`)
  expect(stderr).toMatch(/encryption keys do not move.* vault/)
  for (const client of [bob, carol])
    await until('the handover spreads', async () =>
      (await client.ask('/vo/members')).members.some(({ heir }: any) => heir),
    )
  expect((await bob.run('cancel', running)).stderr).toContain('have been handed to carol')

  await alice.json('vo', 'revoke', 'bob')
  expect((await carol.run('logs', finished)).stdout).toBe('old log\n')
  await carol.json('get', finished, '--to', 'results')
  expect(readFileSync(join(carol.home, 'results/answer.txt'), 'utf8')).toBe('42\n')
  expect((await carol.run('fs', 'cat', 'thesis:/draft.txt')).stdout).toBe('chapter 1\n')
  expect((await carol.run('fs', 'ls', '-l', 'thesis:/')).stdout).toContain('carol')
  expect((await carol.json('ps', '--user', 'me')).jobs.map(({ id }: any) => id)).toEqual([queued, running])
  expect((await carol.run('exec', running, '--', 'env')).stderr).toContain('was handed over')
  expect(await alice.ask(`/aem/jobs/${running}`)).toMatchObject({ state: 'running' })

  await carol.json('cancel', running)
  await carol.json('release', queued)
  await reaches(queued, 'done')
  expect((await carol.run('logs', queued)).stdout).toBe('chapter 1\n')
  await carol.json('reserve', 'modify', 'course', '--for', '2h')
  expect((await carol.run('run', '--reservation', 'course', 'echo reserved')).stdout).toBe('reserved\n')
  const { members, nodes } = await alice.ask('/vo/members')
  const heir = members.find(({ name }: any) => name === 'carol')
  expect(heir.role).toBe('member')
  expect(nodes.filter(({ owners }: any) => owners.includes(heir.id))).toMatchObject([{ name: 'carol-pc' }])
})
