import { statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid } from '../../support/owners.ts'

test.skipIf(NO_OWNERS).each([
  ['--force overrides that', ['bob-pc', '--force'], /^revoked bob-pc /],
  ["the volume's owner can be revoked", ['bob'], /leave the grid with their machines: notes\n/],
])('refuses to revoke the node with the only catalog vote of a volume, but %s', async (_, args, output) => {
  const grid = new OwnersGrid()
  onTestFinished(() => grid.end())
  const alice = await grid.add('alice')
  const bob = await grid.add('bob')
  await bob.json('fs', 'mk', 'notes', '--copies', '1')
  await until('alice-pc reaches the volume', async () => {
    const { volumes, unreachable } = await alice.ask('/xfs/volumes')
    return volumes.includes('notes') && !unreachable
  })
  expect(await alice.ask('/xfs/volumes/notes/catalog')).toEqual({ replicas: [bob.id, alice.id] })
  const standing = async (): Promise<string> =>
    (await alice.ask('/vo/members')).nodes.find(({ id }: any) => id === bob.id).state

  await expect(alice.json('vo', 'revoke', 'bob-pc')).rejects.toThrow('would be lost with their catalog replicas: notes')
  expect(await standing()).toBe('active')

  const { stdout, stderr } = await alice.run('vo', 'revoke', ...args)
  expect(stdout + stderr).toMatch(output)
  expect(await standing()).toBe('revoked')
})

test.skipIf(NO_OWNERS)(
  'names the only copies of files and results that were handed over, and `node rm` saves them',
  async () => {
    const grid = new OwnersGrid()
    onTestFinished(() => grid.end())
    const alice = await grid.add('alice')
    const bob = await grid.add('bob', { config: 'plugins: { aem: { resultBackup: 1KiB } }\n' })
    await grid.add('carol')
    await alice.json('fs', 'mk', 'one', '--copies', '1')
    await alice.json('fs', 'chmod', '777', 'one:/')
    await until('bob-pc reaches the volume', async () => (await bob.run('fs', 'ls', 'one:/')).status === 0)
    const names = Array.from({ length: 30 }, (_, index) => `f${index}`)
    for (const name of names) bob.write(`d/${name}`, name.repeat(100_000))
    await bob.json('fs', 'put', '-r', 'd', 'one:/')
    const job = { run: 'head -c 100000 /dev/urandom >big', stage: { out: ['big'] } }
    const { id } = await bob.json('submit', '--where', 'Name == "bob-pc"', bob.write('job.json', JSON.stringify(job)))
    await bob.json('wait', id)
    await alice.json('vo', 'handover', 'bob', 'alice')

    const { status, stderr } = await alice.run('vo', 'revoke', 'bob')
    expect(status).not.toBe(0)
    expect(stderr).toMatch(/volume one, without bob-pc: \d+ files? with data that no remaining machine has/)
    expect(stderr).toContain(`bob-pc: it has the only copy of results of ${id}`)

    await alice.json('node', 'rm', 'bob-pc')
    await alice.json('vo', 'revoke', 'bob')
    await alice.json('fs', 'get', '-r', 'one:/d', 'copy')
    await alice.json('get', id, '--to', 'results')
    expect(statSync(join(alice.home, 'results/big')).size).toBe(100_000)
  },
)
