// Real daemons of different members play a night: machines stop or freeze under a running job, and return.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { shareDirectory } from '../../support/shared-directory.ts'

const LEASE_S = 20
const machines: Machine[] = []

afterEach(async () => {
  const ended = machines.splice(0)
  await Promise.all(ended.map((machine) => machine.end()))
  expect(ended.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

/** Starts a grid with a quota. The last machine makes a volume and a space, and submits a job that runs on the first. */
async function startEvening(availabilities: readonly string[]) {
  const all = `plugins: { aem: { lease: ${LEASE_S}s } }\n`
  const members = await gridOf(availabilities.length, machines, stablePort, { all })
  for (const [index, { machine }] of members.entries()) {
    await machine.json('node', 'availability', availabilities[index])
    writeFileSync(join(machine.home, 'data.txt'), `from n${index + 1}\n`)
  }
  const [server, desktop] = [members[0].machine, members.at(-1).machine]
  const dir = await shareDirectory(...members)
  await server.json('vo', 'quota', 'set', '--default', '--cores', '64')
  expect(await desktop.json('fs', 'mk', 'lab')).toMatchObject({ isQuorumAuto: true })
  await desktop.json('fs', 'chmod', '777', 'lab:/')
  await desktop.json('fs', 'put', 'data.txt', 'lab:/evening')
  await desktop.json('space', 'create', 'notes', '--others', 'write')
  await desktop.json('object', 'put', 'k', 'v')
  // Other machines match too, so the unit needs its lease.
  const run = `cd ${dir}; echo start >>starts; until [ -e morning ]; do echo >>ticks; sleep 1; done`
  writeFileSync(join(desktop.home, 'job.json'), JSON.stringify({ run, rank: 'Name == "n1" ? 1 : 0' }))
  const { id } = await desktop.json('submit', 'job.json')
  await until('the job runs', () => existsSync(join(dir, 'ticks')))
  await until('its log is everywhere', async () => (await desktop.ask(`/aem/jobs/${id}`)).copies === members.length)
  return { members, server, desktop, dir, id }
}

const DEPARTURES = {
  stop: {
    leave: ({ machine }: Member) => machine.json('down'),
    comeBack: async (member: Member) => (member.daemon = await member.machine.up()),
  },
  freeze: {
    leave: ({ daemon }: Member) => daemon.kill('SIGSTOP'),
    comeBack: ({ daemon }: Member) => daemon.kill('SIGCONT'),
  },
}

test.each([
  ['stop', ['auto', 'auto']],
  ['stop', ['auto', 'auto', 'auto']],
  ['freeze', ['always', 'sometimes']],
  ['freeze', ['always', 'sometimes', 'sometimes']],
])('the first machine works on while the others %s, with the availabilities %j', async (how, availabilities) => {
  const { members, server, desktop, dir, id } = await startEvening(availabilities)
  const read = (name: string) => readFileSync(join(dir, name), 'utf8')
  if (how === 'freeze')
    await until('doctor says that the server alone votes', async () => {
      const { checks } = JSON.parse((await server.run('--json', 'doctor')).stdout)
      const votes = checks.filter(({ name }) => name === 'votes')
      return votes.length === 1 && /job log.*only n1 votes/.test(votes[0].detail)
    })
  // Among equals, the last machine gets only the votes of what it uses.
  await server.json('fs', 'ls', 'lab:/')
  await server.json('object', 'put', 'evening', 'v', '--space', 'notes')
  await Promise.all(members.slice(1).map(DEPARTURES[how].leave))
  const ticksCount = read('ticks').length

  expect(await server.run('fs', 'cat', 'lab:/evening')).toMatchObject({ stdout: `from n${members.length}\n` })
  const alone = { status: 0, stderr: expect.stringContaining('stored on one machine only') }
  expect(await server.run('fs', 'put', 'data.txt', 'lab:/night')).toMatchObject(alone)
  expect(await server.run('object', 'put', 'k', 'v', '--space', 'notes')).toMatchObject(alone)
  // A server has the votes even of what it has not used, so a member's first use of their default space works.
  if (how === 'freeze') expect(await server.run('object', 'put', 'k', 'v')).toMatchObject(alone)
  const job = await server.run('run', '--in', 'data.txt', '--', 'cat', 'data.txt')
  expect(job).toMatchObject({ status: 0, stdout: 'from n1\n' })
  await until('the job outlives its lease', () => read('ticks').length > ticksCount + LEASE_S + 5, 120_000)

  await Promise.all(members.slice(1).map(DEPARTURES[how].comeBack))
  await Promise.all([server, desktop].map((machine) => machine.untilAlive(members.length)))
  writeFileSync(join(dir, 'morning'), '')
  expect(await desktop.run('wait', id)).toMatchObject({ status: 0 })
  expect(read('starts')).toBe('start\n')
  await until(
    'the file gains its copies',
    async () => !(await server.run('fs', 'health', 'lab')).stdout.includes('one machine'),
    120_000,
  )
  await server.json('down', '--hand-over')
  expect(await desktop.run('fs', 'cat', 'lab:/night')).toMatchObject({ stdout: 'from n1\n' })
  expect((await desktop.run('object', 'get', 'k', '--space', 'notes')).stdout.trim()).toBe('v')
})

test('a worker goes on without its submitter, although nothing is known about either', async () => {
  const { members, server, desktop, dir, id } = await startEvening(['auto', 'auto'])
  const after = { run: `touch ${dir}/next`, where: 'Name == "n1"', after: [id] }
  writeFileSync(join(desktop.home, 'next.json'), JSON.stringify(after))
  await desktop.json('submit', 'next.json')
  await until('the worker controls the job', async () =>
    (await server.run('job', 'events', id)).stdout.includes('taken-over'),
  )
  members[1].daemon.kill('SIGKILL')
  writeFileSync(join(dir, 'morning'), '')
  await until('the dependent job runs', () => existsSync(join(dir, 'next')))
  expect(readFileSync(join(dir, 'starts'), 'utf8')).toBe('start\n')
})
