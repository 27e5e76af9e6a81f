import { hash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { leaksOf } from '../../support/leaks.ts'
import { until, type Machine } from '../../support/machine.ts'
import { shareDirectory } from '../../support/shared-directory.ts'
import { gridOf, type Member } from '../../support/machines.ts'

const MARKER = 'Zq7xK2mVw9Lp4RtB'
const VALUE = `${MARKER} 'é" $HOME \\n\n%s`
/** Succeeds if the unit has the value, without containing or printing it. */
const CHECK = `printf %s "$TOKEN" | sha256sum | grep -q ${hash('sha256', VALUE)}`

const machines: Machine[] = []
let origin: Member
let worker: Member

beforeAll(async () => {
  ;[origin, worker] = (await gridOf(3, machines)) as [Member, Member]
  origin.machine.env['TOKEN'] = VALUE
})
afterAll(async () => {
  for (const machine of machines) await machine.end()
})

const leaks = (value = MARKER): string[] =>
  leaksOf(
    value,
    machines.map(({ home }) => home),
  )

async function submit(job: object, ...options: string[]): Promise<string> {
  writeFileSync(join(origin.machine.home, 'job.json'), JSON.stringify({ secrets: ['TOKEN'], ...job }))
  return (await origin.machine.json('submit', ...options, 'job.json')).id
}

test('every element of an array gets a secret that, unlike a plain variable, is on no disk', async () => {
  const options = ['--array', '1-6', '--secret', 'TOKEN', '--env', 'PLAIN=Yh3nC8dFs5']
  const { id } = await origin.machine.json('run', ...options, '--', CHECK)
  expect(leaks('Yh3nC8dFs5')).not.toEqual([])
  expect(leaks()).toEqual([])
  expect((await origin.machine.run('show', id)).stdout).toMatch(/^secrets +TOKEN$/m)
  for (const command of ['show', 'events']) {
    const outcome = await origin.machine.run('--json', command, id)
    expect(outcome).toMatchObject({ status: 0, stdout: expect.not.stringContaining(MARKER) })
  }
  await expect(worker.machine.ask(`/aem/jobs/${id}/inputs/%2Fsecrets`)).rejects.toThrow(/only|does not control/)
})

test('a secret that is not set is refused, and one with an inline value is not repeated', async () => {
  const unset = await origin.machine.run('run', '--secret', 'TOKNE', '--', 'true')
  expect(unset).toMatchObject({ status: 2, stderr: expect.stringContaining('secret TOKNE is not set') })
  const inline = await origin.machine.run('run', '--secret', 'TOKEN=hunter2', '--', 'true')
  expect(inline).toMatchObject({ status: 2, stderr: expect.not.stringContaining('hunter2') })
})

test('an idempotency key matches although secrets are salted', async () => {
  expect(await submit({ run: CHECK }, '--key', 'once')).toBe(await submit({ run: CHECK }, '--key', 'once'))
})

test('a repeated run with a key shows the first job again', async () => {
  const run = (command: string) => origin.machine.run('run', '--key', 'twice', command)
  const first = await run('echo $ROOST_JOB; exit 3')
  expect(first).toMatchObject({ status: 3, stdout: expect.stringMatching(/^\w{26}\n$/) })
  expect(await run('echo $ROOST_JOB; exit 3')).toMatchObject({ status: 3, stdout: first.stdout })
  expect((await run('true')).stderr).toContain(`already belongs to a different job: ${first.stdout.trim()}`)
})

test("a secret survives a checkpoint, the worker's restart, and a retry after the submit node is lost", async () => {
  const shared = await shareDirectory(worker)
  const [gate, seen] = [join(shared, 'gate'), join(shared, 'seen')]
  const wait = `until [ -e ${gate} ] || [ ! -e ${seen} ]; do sleep 0.1; done`
  const run = `${CHECK} && echo $ROOST_ATTEMPT >>${seen}; [ $ROOST_ATTEMPT = 1 ] && exit 85; ${wait}; exit 1`
  const id = await submit({ run, where: 'Name == "n2"', retry: { exit: 1 }, checkpoint: true, 'on-node-loss': 'wait' })
  const hasSeen = (attempts: string): boolean => existsSync(seen) && readFileSync(seen, 'utf8') === attempts
  await until('it has resumed from its checkpoint', () => hasSeen('1\n2\n'))
  await until('the log is replicated', async () => (await origin.machine.ask(`/aem/jobs/${id}`)).copies === 3)
  await worker.machine.kill(worker.daemon)
  worker.daemon = await worker.machine.up()
  await until('exec has it', async () => (await origin.machine.run('exec', id, '--', 'sh', '-c', CHECK)).status === 0)
  expect(leaks()).toEqual([])
  await origin.machine.kill(origin.daemon)
  writeFileSync(gate, '')
  await until('the new controller has retried it', () => hasSeen('1\n2\n3\n'))
  expect(leaks()).toEqual([])
})
