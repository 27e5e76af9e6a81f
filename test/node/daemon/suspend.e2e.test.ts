import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

/** Exceeds a lease plus its grace period. */
const PAUSE_MS = 45_000
/** The lease must outlast a renewal that times out at the paused controller, and the search for its successor. */
const CONFIG = 'plugins:\n  aem: { users: false, lease: 30s }\n'

test('a daemon paused for longer than a lease loses no job, runs none twice and keeps working', async () => {
  const machines: Machine[] = []
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const [still, other] = (await gridOf(3, machines, {}, { all: CONFIG })) as [Member, Member]
  const path = (name: string): string => join(still.machine.home, name)
  const submit = async ({ machine }: Member, name: string, fields: object): Promise<string> => {
    // An earlier attempt that was ever thawed would find the line of a later one.
    const run = `echo >>${path(name)}.begun; own=$(wc -l <${path(name)}.begun)
      until [ $(wc -l <${path(name)}.begun) = $own ] || touch ${path('overlap')}; [ -e ${path('gate')} ]; do sleep 0.2; done; exit 7`
    writeFileSync(path('job.json'), JSON.stringify({ run, ...fields }))
    const { id } = await machine.json('submit', path('job.json'))
    await until(`${name} runs`, () => existsSync(path(`${name}.begun`)))
    await machine.untilReplicated(id)
    return id
  }
  const begunCount = (name: string): number => readFileSync(path(`${name}.begun`), 'utf8').length
  const ids = {
    controlled: await submit(still, 'controlled', { where: 'Name == "n2"' }),
    hosted: await submit(other, 'hosted', { rank: 'Name == "n1" ? 1 : 0' }),
    patient: await submit(other, 'patient', { where: 'Name == "n1"', 'on-node-loss': 'wait' }),
  }

  still.daemon.kill('SIGSTOP')
  try {
    await Promise.all([
      sleep(PAUSE_MS),
      until('its unit runs elsewhere', () => begunCount('hosted') === 2, 4 * PAUSE_MS),
    ])
  } finally {
    still.daemon.kill('SIGCONT')
  }
  writeFileSync(path('gate'), '')

  for (const id of Object.values(ids))
    for (const { machine } of [still, other]) expect(await machine.run('wait', id)).toMatchObject({ status: 7 })
  expect(Object.keys(ids).map(begunCount)).toEqual([1, 2, 1])
  expect(existsSync(path('overlap'))).toBe(false)
  expect(await still.machine.run('run', '--where', 'Name == "n1"', '--', 'true')).toMatchObject({ status: 0 })
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})
