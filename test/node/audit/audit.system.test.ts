import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'

const SECRET = 'correct-horse'

describe.skipIf(NO_OWNERS)('the audit log of three Unix users', { timeout: 180_000 }, () => {
  let grid: OwnersGrid
  let alice: Owner, bob: Owner, carol: Owner

  beforeAll(async () => {
    grid = new OwnersGrid()
    alice = await grid.add('alice')
    bob = await grid.add('bob')
    carol = await grid.add('carol')
  }, 300_000)
  afterAll(() => grid?.end())

  const filesOf = (owner: Owner, pattern = '*'): string[] =>
    globSync(join(owner.dataDir, 'audit/*', `${pattern}.jsonl`))
  const stores = (owner: Owner, text: string): boolean =>
    filesOf(owner).some((file) => readFileSync(file, 'utf8').includes(text))
  const untilCopied = (text: string): Promise<void> =>
    grid.untilAll(`${text} is copied`, async (owner) => stores(owner, text))

  /** Returns each record as `MEMBER ACTION OBJECT RESULT FROM NODE`. */
  async function search(reader: Owner, ...args: string[]): Promise<string[]> {
    const { records } = await reader.json('vo', 'audit', ...args)
    return records.map(({ member, action, object, result, from, node }: any) =>
      [member?.name, action, object, result, from?.name, node?.name].map((part) => part ?? '-').join(' '),
    )
  }

  test('shows an admin who did what, from where and with what result', async () => {
    expect(
      (await bob.run('run', '--where', 'Name == "carol-pc"', '--env', `TOKEN=${SECRET}`, '--', 'echo', SECRET)).stdout,
    ).toContain(SECRET)
    await bob.json('fs', 'mk', 'notes')
    expect(await bob.run('fs', 'mkdir', 'notes:/plans')).toMatchObject({ status: 0 })
    expect((await bob.run('vo', 'revoke', 'carol')).stderr).toContain('DENIED')
    await alice.json('vo', 'group', 'add', 'physics', 'bob')
    await bob.json('app', 'publish', 'web', '--port', '8080')
    for (const text of ['app.publish', 'vo.group', 'job.unit.start', 'job.submit', 'vo.revoke', 'fs.make-directory'])
      await untilCopied(text)
    expect(await search(alice)).toEqual(
      expect.arrayContaining([
        'bob vo.join bob-pc ok bob-pc -',
        expect.stringMatching(/^alice vo.invite \w{16} ok alice-pc alice-pc$/),
        expect.stringMatching(/^bob job.submit \w+ ok bob-pc bob-pc$/),
        expect.stringMatching(/^bob job.unit.start \S+ ok \S+ carol-pc$/),
        expect.stringMatching(/^bob fs.make-directory notes:\/plans ok bob-pc /),
        'bob vo.revoke carol DENIED bob-pc bob-pc',
        'alice vo.group bob ok alice-pc alice-pc',
        'bob app.publish web ok bob-pc bob-pc',
      ]),
    )
    expect(grid.owners.filter((owner) => stores(owner, SECRET))).toEqual([])
  })

  test('shows a member only their own records', async () => {
    expect(await search(carol)).toEqual(['carol vo.join carol-pc ok carol-pc -'])
    expect((await carol.run('vo', 'audit', '--member', 'bob')).stderr).toContain('only an admin')
  })

  test('repeats a command from the history', async () => {
    const { actions } = await bob.json('history', 'echo')
    expect(actions).toMatchObject([{ action: 'job.submit', directory: bob.home }])
    expect(await bob.run('history', 'repeat', actions[0].id)).toMatchObject({ status: 0, stdout: `${SECRET}\n` })
    expect((await carol.run('history', 'repeat', actions[0].id)).stderr).toContain('RECORD_NOT_FOUND')
  })

  test('asks before it repeats a command that only the grid knows', async () => {
    bob.write('.local/state/roost/commands.jsonl', '')
    const { actions } = await bob.json('history')
    const idOf = (wanted: string): string => actions.find(({ action }: any) => action === wanted).id
    for (const action of ['job.submit', 'app.publish'])
      expect(await bob.run('history', 'repeat', idOf(action))).toMatchObject({
        status: 2,
        stderr: expect.stringContaining('--yes'),
      })
    expect((await bob.run('history', 'repeat', idOf('job.submit'), '--yes')).stdout).toBe(`${SECRET}\n`)
  })

  test('keeps a record through kill -9, and finds an edit', async () => {
    await bob.json('node', 'label', 'Room=attic')
    await bob.kill(bob.daemon!)
    await grid.start(bob)
    await untilCopied('attic')
    const verify = async (): Promise<any> => JSON.parse((await alice.run('vo', 'audit', '--verify', '--json')).stdout)
    expect((await verify()).faults).toEqual([])
    for (const file of filesOf(bob, `${bob.id}.*.failed.*`))
      writeFileSync(file, readFileSync(file, 'utf8').replace('vo.revoke', 'vo.role'))
    await until('bob-pc reports the edit', async () =>
      (await verify()).faults.some(({ kind, holder }: any) => kind === 'edited' && holder.name === 'bob-pc'),
    )
  })

  test('keeps the records of a revoked and destroyed node', async () => {
    await bob.kill(bob.daemon!)
    await alice.json('vo', 'revoke', 'bob', '--force')
    expect(await search(alice, '--node', 'bob-pc', '--member', 'bob', '--action', 'revoke', '--since', '1h')).toEqual([
      'bob vo.revoke carol DENIED bob-pc bob-pc',
    ])
    expect(grid.owners.flatMap(({ uncaught }) => uncaught)).toEqual([])
  })
})
