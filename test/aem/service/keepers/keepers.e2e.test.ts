import { existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until, type Machine } from '../../../support/machine.ts'
import { gridOf, stablePort } from '../../../support/machines.ts'

test('a job starts after its submit node has gone, from inputs that no replica of its log has seen', async () => {
  const machines: Machine[] = []
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const [origin, ...others] = await gridOf(4, machines, stablePort)
  const cwd = join(origin!.machine.home, 'project')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'words'), 'one two three')
  origin!.machine.env['TOKEN'] = 'three'
  const submit = async (job: object): Promise<string> => {
    writeFileSync(join(cwd, 'job.json'), JSON.stringify({ run: 'grep "$TOKEN" words', ...job }))
    const submitted = await origin!.machine.runWith({ cwd }, '--json', 'submit', 'job.json')
    expect(submitted.status, submitted.stderr).toBe(0)
    return JSON.parse(submitted.stdout).id
  }
  await origin!.machine.untilReplicated(await submit({ where: 'false' }))
  const reports = await Promise.all(others.map(({ machine }) => machine.ask('/node/replicas', {})))
  const at = reports.findIndex(({ replicas }) => !replicas.some(({ id }: { id: string }) => id.startsWith('jobs.')))
  const [server, name] = [others[at]!.machine, `n${at + 2}`]

  await server.json('node', 'pause')
  const id = await submit({ where: `Name == "${name}"`, secrets: ['TOKEN'], stage: { here: true } })
  const has = ({ dataDir }: Machine, path: string): boolean => existsSync(join(dataDir, 'plugins/aem', path))
  for (const { machine } of others)
    expect([has(machine, `inputs/${id}`), has(machine, 'folders')]).toEqual([machine === server, machine === server])

  await origin!.machine.kill(origin!.daemon, 'SIGKILL')
  await server.json('node', 'resume')
  await until('it is done', async () => (await server.ask(`/aem/jobs/${id}`)).state === 'done', 90_000)
  await until(
    'its secrets are gone',
    () => globSync(`plugins/aem/inputs/${id}/*`, { cwd: server.dataDir }).length === 0,
  )
}, 300_000)

test('a machine cannot leave with the only copy of a folder, until an update lets others keep it', async () => {
  const machines: Machine[] = []
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const { machine } = (await gridOf(2, machines))[1]!
  const cwd = join(machine.home, 'project')
  mkdirSync(cwd)
  writeFileSync(
    join(cwd, 'job.json'),
    JSON.stringify({ run: 'true', where: 'false', hold: true, stage: { here: true } }),
  )
  const submitted = await machine.runWith({ cwd }, '--json', 'submit', 'job.json')
  expect(submitted.status, submitted.stderr).toBe(0)
  const { id } = JSON.parse(submitted.stdout)
  expect((await machine.run('leave')).stderr).toContain(`no other machine that is up has or takes the inputs of ${id}`)
  await machine.json('job', 'update', id, '--where', 'true')
  await until('the other machine has it', async () => (await machine.ask(`/aem/jobs/${id}`)).keepers.length === 2)
  expect((await machine.run('leave')).stderr).not.toContain('the inputs of')
}, 300_000)
