import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

const machines: Machine[] = []
let members: Member[]
let first: Machine

beforeAll(async () => {
  members = await gridOf(3, machines)
  first = members[0]!.machine
})
afterAll(async () => {
  for (const machine of machines) await machine.end()
})

async function kill(index: number): Promise<void> {
  const { machine, daemon } = members[index]!
  await machine.kill(daemon, 'SIGKILL')
  await until('the node is down', async () => (await first.ask('/status')).nodes.alive === index, 60_000)
}

test('FreeMemory excludes memory in use, and a job can still request all of a machine', async () => {
  const { nodes } = await first.json('find', 'FreeMemory > 0', '-n', '1')
  const { Memory, FreeMemory } = nodes[0].attributes
  // The three daemons alone use more than this.
  expect(Memory - FreeMemory).toBeGreaterThan(64 * 2 ** 20)
  const memory = `${Math.floor(Memory / 2 ** 20)}MiB`
  expect(await first.run('run', '--memory', memory, '--', 'echo', 'hello')).toMatchObject({ status: 0 })
})

test('ps succeeds with one of three machines down, and names it', async () => {
  const { id } = (await first.ask('/aem/jobs?all=true')).jobs[0]
  await until('the job is replicated', async () => (await first.ask(`/aem/jobs/${id}`)).copies === 3)
  await kill(2)
  await until('the job log has a leader', async () => (await first.ask('/aem/jobs?all=true')).jobs.length === 1)
  expect(await first.run('ps', '--all')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('done'),
    stderr: expect.stringContaining('no data from n3: it is down'),
  })
})

describe('with two of three machines down', () => {
  const NO_QUORUM = "this machine's job log needs 2 of n1, n2, n3; n2 and n3 are down (GROUP_UNREACHABLE)"
  const UNREACHABLE = 'is incomplete: cannot reach n2, n3 (PEER_UNREACHABLE)'

  beforeAll(async () => {
    await kill(1)
    await until('the leader steps down', async () => (await first.ask('/aem/jobs?all=true')).jobs.length === 0, 60_000)
  })

  test.each([
    ['reserve ls', NO_QUORUM],
    ['reserve show nightly', NO_QUORUM],
    ['top', UNREACHABLE],
    ['usage', UNREACHABLE],
    ['usage --records json', UNREACHABLE],
  ])('%s fails and names the machines', async (command, message) => {
    const { status, stdout, stderr } = await first.run(...command.split(' '))
    expect(stderr).toContain(message)
    expect(stdout).not.toMatch(/\bno |nothing/)
    expect(status).toBeGreaterThan(0)
  })

  test('ps, why and logs use the local replica after the surviving machine restarts', async () => {
    await first.kill(members[0]!.daemon, 'SIGKILL')
    await first.up()
    const { status, stdout, stderr } = await first.run('ps', '--all')
    expect(stderr).toMatch(/this machine's job log needs 2 of .* are down/)
    expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringContaining('done') })
    for (const command of ['why', 'logs'])
      expect(await first.run(command, '@last')).toMatchObject({
        status: 0,
        stderr: expect.stringContaining('may be out of date'),
      })
  })

  test('a new job runs with a warning, and is replicated when the others return', { timeout: 300_000 }, async () => {
    const { status, stdout, stderr } = await first.run('run', '--', 'echo', 'alone')
    expect({ status, stdout }).toEqual({ status: 0, stdout: 'alone\n' })
    expect(stderr).toContain('this job is stored only on this machine')
    const { id } = (await first.ask('/aem/jobs?all=true')).jobs[0]
    await Promise.all(members.slice(1).map(({ machine }) => machine.up()))
    const isWhole = async (): Promise<boolean> =>
      (await first.ask('/aem/jobs?all=true')).jobs.length === 2 && (await first.ask(`/aem/jobs/${id}`)).copies === 3
    await until('both jobs are in the log', () => isWhole().catch(() => false), 120_000)
  })
})
