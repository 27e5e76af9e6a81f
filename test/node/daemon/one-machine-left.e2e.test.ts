import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

/** n2 is left alone. It has a replica of n1's volume and job log without a vote. */

const machines: Machine[] = []
let members: Member[]
let left: Machine
let file: string
let job: string

beforeAll(async () => {
  members = await gridOf(2, machines)
  const gone = machines[0]!
  left = machines[1]!
  file = join(left.userDir, 'a.txt')
  writeFileSync(file, 'data')
  await until('both stores are found', async () => (await gone.ask('/xfs/stores')).stores.length === 2)
  await Promise.all([gone.json('fs', 'mk', 'theirs', '--shared'), left.json('fs', 'mk', 'ours')])
  await gone.json('fs', 'put', file, 'theirs:/')
  // A job on n2 that took over 300 ms would give it the log's vote.
  expect(await gone.run('run', '--rank', 'Name == "n1" ? 1 : 0', '--', 'echo', 'hello')).toMatchObject({ status: 0 })
  job = (await gone.ask('/aem/jobs?all=true')).jobs[0].id
  await until('the job is replicated', async () => (await gone.ask(`/aem/jobs/${job}`)).copies === 2)
  await gone.kill(members[0]!.daemon)
}, 240_000)
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

const WARNING = expect.stringContaining('may be out of date')

test('a write to its own volume succeeds and says that it has one copy', async () => {
  expect(await left.run('fs', 'put', file, 'ours:/')).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('stored on one machine only'),
  })
  expect(await left.json('fs', 'cp', `file://${file}`, 'ours:/b')).toMatchObject({ hasSingleCopy: true })
})

describe('after a restart', () => {
  beforeAll(async () => {
    await left.kill(members[1]!.daemon)
    await left.up()
  })

  test('--stale reads the other volume', async () => {
    expect(await left.run('fs', 'cat', '--stale', 'theirs:/a.txt')).toMatchObject({ stdout: 'data', stderr: WARNING })
    expect(await left.json('fs', 'get', '--stale', '-r', 'theirs:/', `${file}.copy`)).toMatchObject({ isStale: true })
    expect(readFileSync(`${file}.copy/a.txt`, 'utf8')).toBe('data')
  })

  test("another member's job is shown, without its private parts", async () => {
    expect(await left.run('ps', '--all')).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('done'),
      stderr: WARNING,
    })
    const shown = await left.json('show', job.slice(0, 8))
    expect(shown).toMatchObject({ id: job, state: 'done', isStale: true })
    expect(shown.description).toBeUndefined()
    for (const command of ['logs', 'get', 'why']) expect((await left.run(command, job)).stderr).toContain('DENIED')
  })
})
