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
