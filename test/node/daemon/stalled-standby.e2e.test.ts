import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'

test('a standby that stalls during submissions gets their files, and runs the jobs without the submit node', async () => {
  const machines: Machine[] = []
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const [first, second] = (await gridOf(2, machines, stablePort)) as [Member, Member]
  const cwd = join(first.machine.home, 'project')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'words'), 'one two three')
  const submit = async (fields: object): Promise<string> => {
    writeFileSync(join(cwd, 'job.json'), JSON.stringify({ run: 'grep three words', where: 'Name == "n2"', ...fields }))
    const submitted = await first.machine.runWith({ cwd }, '--json', 'submit', 'job.json')
    expect(submitted).toMatchObject({ status: 0 })
    return JSON.parse(submitted.stdout).id
  }
  const earlier = await submit({ where: 'false' })
  const untilCopies = (count: number) =>
    until(`the log has ${count} copies`, async () => (await first.machine.ask(`/aem/jobs/${earlier}`)).copies === count)
  await untilCopies(2)

  await second.machine.json('node', 'pause')
  second.daemon.kill('SIGSTOP')
  await untilCopies(1)
  const ids = [await submit({ stage: { here: true } }), await submit({ stage: { in: ['words'] } })]
  second.daemon.kill('SIGCONT')
  for (const id of ids)
    await until(
      'the standby has the files',
      async () => (await first.machine.ask(`/aem/jobs/${id}`)).keepers.length === 2,
    )

  await first.machine.kill(first.daemon, 'SIGTERM')
  await second.machine.json('node', 'resume')
  expect(await second.machine.run('wait', ...ids)).toMatchObject({ status: 0 })
})
