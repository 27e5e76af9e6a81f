import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

const machines: Machine[] = []
afterEach(async () => {
  await Promise.all(machines.splice(0).map((machine) => machine.end()))
})

/** Creates a machine that offers two cores to jobs. */
function machineOfTwo(name: string): Machine {
  const machine = new Machine({ ROOST_NAME: name })
  machine.configure('plugins: { aem: { cores: 2 } }\n')
  machines.push(machine)
  return machine
}

test('a reservation blocks other jobs, reports the next free time on conflict, survives a restart and runs its own job', async () => {
  const [first, second] = [machineOfTwo('first'), machineOfTwo('second')]
  await first.up()
  const daemon = await second.up('--join', (await first.json('invite')).ticket)
  await until('they know each other', async () => (await first.ask('/find', { where: 'true' })).nodes.length === 2)

  // The start is not a deadline: every step below holds whether or not the reservation has begun.
  const asked = ['--nodes', '2', '--cores', '2', '--from', '12s', '--for', '10m', '--name', 'course']
  const { id, reserved } = await first.json('reserve', 'create', ...asked)
  const conflict = await second.run('reserve', 'create', '--from', '5m', '--for', '10m')
  const untilText = `${new Date(reserved.untilMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
  expect(conflict).toMatchObject({
    status: 7,
    stderr: expect.stringContaining(`the earliest available time is ${untilText}`),
  })

  const file = join(first.home, 'job.yaml')
  writeFileSync(file, 'run: exit 0\n')
  const other = (await first.json('submit', file)).id
  await second.kill(daemon)
  await second.up()
  await until('the calendar is back', async () => (await second.ask('/aem/room')).reserved?.length === 1)
  await expect
    .poll(() => first.json('reserve', 'show', 'course'))
    .toMatchObject({
      id,
      units: [{ state: 'running' }, { state: 'running' }],
    })

  const own = await first.run('run', '--reservation', 'course', '--nodes', '2', '--cores', '2', '--', 'true')
  expect(own).toMatchObject({ status: 0 })
  expect(Date.now()).toBeGreaterThan(reserved.fromMs)
  expect((await first.json('why', other)).headline).toContain(`2 cores reserved until ${untilText} for 12D3KooW`)
  expect((await first.run('reserve', 'ls')).stdout).toMatch(/course +active +2 /)

  expect(await first.run('reserve', 'cancel', 'course')).toMatchObject({ status: 0 })
  expect(await first.run('wait', other)).toMatchObject({ status: 0 })
})
