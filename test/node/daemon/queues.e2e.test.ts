import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

const [teacher, student] = ['desk', 'laptop'].map((name) => new Machine({ ROOST_NAME: name })) as [Machine, Machine]
let studentId: string

beforeAll(async () => {
  for (const machine of [teacher, student]) machine.configure('plugins: { aem: { cores: 2 } }\n')
  await teacher.up()
  const [founder] = (await teacher.ask('/vo/members')).members
  await student.up('--join', (await teacher.json('invite')).ticket)
  await until('they know each other', async () => (await teacher.ask('/find', { where: 'true' })).nodes.length === 2)
  studentId = (await teacher.ask('/vo/members')).members.find(({ id }: { id: string }) => id !== founder.id).id
  await teacher.json('vo', 'group', 'add', 'students', studentId)
  await teacher.json('vo', 'group', 'add', 'staff', founder.id)
  await until('the groups arrive', async () => JSON.stringify(await student.ask('/vo/members')).includes('staff'))
})
afterAll(() => Promise.all([teacher.end(), student.end()]))

async function text(machine: Machine, line: string, ...words: string[]): Promise<string> {
  const { status, stdout, stderr } = await machine.run(...line.split(' '), ...words)
  expect(status, `${line}: ${stderr}`).toBe(0)
  return stdout.trim()
}

async function expectRefusal(machine: Machine, line: string, message: string): Promise<void> {
  const { status, stderr } = await machine.run(...line.split(' '))
  expect(stderr, line).toContain(message)
  expect(status, line).not.toBe(0)
}

function write(machine: Machine, name: string, content: string): string {
  writeFileSync(join(machine.home, name), content)
  return join(machine.home, name)
}

test("a student runs a job in the course's reservation, but cannot cancel it or use another", async () => {
  await expectRefusal(teacher, 'reserve create --for 2h --allow studnets', 'did you mean students?')
  await text(teacher, 'reserve create --nodes 2 --for 2h --name course --allow students')
  await text(teacher, 'reserve create --nodes 2 --for 2h --name exam --allow staff')
  await expect.poll(() => text(student, 'reserve ls')).toMatch(/course +active .* group:students/)
  const { id } = await student.json('run', '--reservation', 'course', '--nodes', '2', '--', 'true')
  expect(await teacher.ask(`/aem/jobs/${id}`)).toMatchObject({ owner: studentId, state: 'done' })
  const parent = 'run --reservation course --children 1 -- roost run --reservation'
  expect(await text(student, `${parent} course echo child`)).toBe('child')
  await expectRefusal(student, `${parent} exam true`, 'no reservation matches exam')
  await expectRefusal(student, 'run --reservation exam true', 'shared only with group:staff')
  await expectRefusal(student, 'reserve cancel course', 'DENIED')
  await text(teacher, 'reserve cancel course exam')
})

test('a queue places and limits jobs, also if they are changed, and Slurm commands show it', async () => {
  await text(
    teacher,
    'vo queue create short --default-time 10m --max-time 1h --max-nodes 1 --priority 5 --allow students --where Name=="desk"',
  )
  await expectRefusal(teacher, 'vo queue set short --max-time 1m', 'would exceed its maximum')
  await expectRefusal(student, 'vo queue rm short', 'DENIED')
  await expect.poll(() => text(student, 'vo queue ls')).toContain('short')
  await expectRefusal(teacher, 'run --queue short true', 'may not use queue short')
  await expectRefusal(student, 'run --queue shor true', 'did you mean short?')

  const script =
    '#!/bin/sh\n#SBATCH --partition=short\n#ROOST stage: { here: false }\ntest $SLURM_JOB_PARTITION = short\n'
  await expectRefusal(student, `submit --dry-run --nodes 2 ${write(student, 'job.sh', script)}`, 'limits nodes')
  await text(student, 'submit --wait', write(student, 'job.sh', script))
  const { id } = await student.ask('/v1/jobs', { job: { run: 'sleep 600', queue: 'short' } })
  await until('it runs', async () => (await student.ask(`/aem/jobs/${id}`)).state === 'running')
  await expectRefusal(student, `job update ${id} --time 2h`, 'limits time')
  await expectRefusal(student, `resize ${id} 2`, 'limits nodes')
  expect(await text(teacher, 'ps')).toMatch(/short +running/)
  expect(await text(student, 'slurm sinfo -h -o %P,%l,%N -p short')).toBe('short,1:00:00,desk')
  expect(await text(student, 'slurm squeue -h -o %P,%l,%N -p short')).toBe('short,10:00,desk')
  expect
    .soft(await text(student, 'slurm sacct -nPX -o Partition,State -r short'))
    .toBe('short|COMPLETED\nshort|RUNNING')
  await expectRefusal(student, 'slurm scancel -p long', 'no partition long')

  await text(teacher, 'vo queue rm short')
  await text(student, 'slurm scancel -p short')
  await until('it ends', async () => (await student.ask(`/aem/jobs/${id}`)).state === 'cancelled')
  expect(await text(teacher, 'vo audit')).toMatch(/queue=short.*vo.queue.remove/s)
})

test('a policy can require a queue, and a child job is held to its limits', async () => {
  await text(teacher, 'vo queue create main --max-time 1h --priority 5')
  const policy = 'forbid (principal, action == Action::"job.submit", resource) when { resource.queue == "" };'
  await text(teacher, 'vo policy set', write(teacher, 'policy.cedar', policy))
  await expectRefusal(teacher, 'run true', 'DENIED')
  const run = 'roost run --queue main echo child && ! roost run --queue main --time 2h true 2>&1'
  const output = await text(teacher, 'run --queue main --priority 0 --where Name=="desk" --children 2 -- sh -c', run)
  expect(output).toMatch(/child\n.*queue main limits time/s)
})
