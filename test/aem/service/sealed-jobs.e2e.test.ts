import { spawnSync } from 'node:child_process'
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'

test(
  'replicas that cannot read a pinned job control it after its submitter is gone',
  { timeout: 400_000 },
  async () => {
    const machines: Machine[] = []
    onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
    const [laptop, ...bystanders] = (await gridOf(3, machines, stablePort)) as [Member, Member, Member]
    const own = laptop.machine
    const joinAs = async (name: string, ...invite: string[]) => {
      const machine = new Machine({ ROOST_NAME: name, ROOST_AVAILABILITY: 'sometimes', ...(await stablePort()) })
      machines.push(machine)
      const daemon = await machine.up('--join', (await own.json('invite', ...invite)).ticket)
      await own.untilAlive(machines.length)
      return { machine, daemon }
    }
    const submit = async (where: string): Promise<string> => {
      const job = { name: 'study', run: ': made-up-command; echo ${#COHORT}', env: { COHORT: 'made-up-cohort' }, where }
      writeFileSync(join(own.home, 'job.json'), JSON.stringify({ ...job, hold: true }))
      return (await own.json('submit', 'job.json')).id
    }
    const unknown = await submit('Name == "nobody"')
    await own.untilReplicated(unknown)
    const server = await joinAs('server')
    const pinned = await submit('Name == "server"')
    const moved = await submit('Name == "server"')
    const desktop = (await joinAs('desktop', '--self')).machine
    const stateOf = async (id: string): Promise<string> =>
      (await desktop.ask(`/aem/jobs/${id}`).catch(() => ({}))).state
    await own.kill(laptop.daemon)

    // The server was given the key at the submission, and passes it on to the owner's other machine.
    await until('a bystander has taken over', async () => (await desktop.run('release', pinned)).status === 0, 120_000)
    await until('the job is done', async () => (await stateOf(pinned)) === 'done')
    expect((await desktop.run('logs', pinned)).stdout).toBe('14\n')
    expect((await desktop.json('show', pinned)).description.env).toEqual({ COHORT: 'made-up-cohort' })

    // An update lets the job run on a machine that has no key yet.
    await desktop.json('job', 'update', moved, '--where', 'Name == "desktop"')
    await desktop.json('release', moved)
    await until('the moved job is done', async () => (await stateOf(moved)) === 'done')

    // Only the submitter has the key of the first job.
    await server.machine.kill(server.daemon)
    await desktop.json('job', 'update', unknown, '--where', 'Name == "desktop"')
    await desktop.json('release', unknown)
    const lack = "desktop lacks the key to the job's command: no machine that has it answers; start n1"
    await until('it says why it waits', async () => (await desktop.ask(`/aem/jobs/${unknown}`)).reason === lack)
    expect((await desktop.run('show', unknown)).stdout).toMatch(/sealed +desktop lacks the key/)
    expect(await desktop.run('rerun', unknown)).toMatchObject({ stderr: expect.stringContaining('JOB_SEALED') })
    await own.up()
    await until('the first job is done', async () => (await stateOf(unknown)) === 'done', 120_000)

    const filesWith = (text: string, { dataDir }: Machine): string =>
      spawnSync('grep', ['-rlaF', text, dataDir], { encoding: 'utf8' }).stdout
    expect(filesWith('made-up-cohort', server.machine)).not.toBe('')
    for (const { machine } of bystanders) {
      expect(filesWith('Name == "server"', machine)).not.toBe('')
      expect(filesWith('made-up', machine)).toBe('')
    }
  },
)

test("a child reads its parent's encrypted volume, whose key outlives neither job", { timeout: 240_000 }, async () => {
  const machine = new Machine()
  onTestFinished(() => machine.end())
  await machine.up()
  const child = { run: 'cat in', stage: { from: { in: 'vault:/note' } } }
  const run =
    'id=$(roost submit --key a child.json) && roost wait $id && roost logs $id && roost submit --key a --env A=1 child.json'
  const parent = { run, volumes: ['vault'], children: 2, stage: { in: ['child.json'] } }
  const files = { note: 'made-up note', 'child.json': JSON.stringify(child), 'parent.json': JSON.stringify(parent) }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(machine.home, name), text)
  await machine.json('fs', 'mk', 'vault', '--encrypted', '--copies', '1')
  await machine.json('fs', 'put', 'note', 'vault:/')
  const { id } = await machine.json('submit', 'parent.json')
  await machine.run('wait', id)
  const { stdout, stderr } = await machine.run('logs', id)
  expect(stdout, stderr).toContain('made-up note')
  expect(stderr).toContain('as it was first submitted')

  const [keyFile] = globSync('{.*/,}**/vault.key', { cwd: machine.home })
  const key = Buffer.from(readFileSync(join(machine.home, keyFile!), 'utf8').trim(), 'base64url')
  expect(key).toHaveLength(32)
  const forms = [key, key.toString('base64'), JSON.stringify(new Uint8Array(key))]
  const hasKey = (file: string): boolean =>
    statSync(file, { throwIfNoEntry: false })?.isFile() === true &&
    (file.endsWith('/secrets') || forms.some((form) => readFileSync(file).includes(form)))
  const stored = (): string[] => globSync(join(machine.dataDir, 'plugins/aem/**'))
  expect(stored().filter((file) => file.endsWith('/order'))).toHaveLength(2)
  await until('no job file has the key', () => !stored().some(hasKey))
})
