import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { shareDirectory } from '../../support/shared-directory.ts'
import { gridOf } from '../../support/machines.ts'

const machines: Machine[] = []
afterEach(() => Promise.all(machines.map((machine) => machine.end())))

test('a self-checkpointing job migrates across three nodes, by drain and on request, with the correct result', async () => {
  const members = await gridOf(3, machines)
  const { machine: home } = members[0]!
  const shared = await shareDirectory(...members)
  const gate = join(shared, 'gate')
  // Each step appends a line derived from the existing ones. The signal also kills `wc` if it happens to be running.
  const run = `
    trap 'exit 85' USR1
    touch steps
    while
      done=$(wc -l <steps) && echo "$((done + 1)) $ROOST_NODE" >>steps
      [ ! -e ${gate} ]
    do
      : >${shared}/ready-$ROOST_NODE
      sleep 0.05
    done`
  const job = { run, checkpoint: { signal: 'USR1', within: '20s' }, stage: { out: ['steps'] } }
  writeFileSync(join(home.home, 'job.json'), JSON.stringify(job))
  const { id } = await home.json('submit', 'job.json')
  const running = async (but: readonly string[]): Promise<string> => {
    let node = ''
    await until('it runs elsewhere', async () => {
      const { state, units } = await home.ask(`/aem/jobs/${id}`)
      node = units[0].node
      return state === 'running' && units[0].state === 'running' && !but.includes(node)
    })
    // A unit counts as running before its program has set the trap or written a step.
    await until('it has written a step', () => existsSync(join(shared, `ready-${node}`)))
    return node
  }
  const been = [await running([])]
  const { machine } = members.find(({ id: node }) => node === been[0])!
  expect(await machine.run('node', 'drain', '--checkpoint')).toMatchObject({ status: 0 })
  been.push(await running(been))
  const last = members.findIndex(({ id: node }) => !been.includes(node))
  expect(await home.run('migrate', id, '--to', `n${last + 1}`)).toMatchObject({ status: 0 })
  been.push(await running(been))
  writeFileSync(gate, '')
  expect(await home.run('wait', id)).toMatchObject({ status: 0 })
  expect(await home.run('get', id, '--to', 'results')).toMatchObject({ status: 0 })
  const steps = readFileSync(join(home.home, 'results/steps'), 'utf8').trimEnd().split('\n')
  expect(steps.map((step) => Number(step.split(' ')[0]))).toEqual(steps.map((_, index) => index + 1))
  expect([...new Set(steps.map((step) => step.split(' ')[1]))]).toEqual(been)
  const shown = await home.json('show', id)
  expect(shown.attempts).toMatchObject([{ outcome: 'continued' }, { outcome: 'continued' }, { outcome: 'placed' }])
})

test('a checkpoint stays off the machines that its job excludes, and a keeper without the log serves it', async () => {
  const [origin, ...others] = await gridOf(4, machines)
  const home = origin!.machine
  const submit = async (job: object): Promise<string> => {
    writeFileSync(join(home.home, 'job.json'), JSON.stringify(job))
    return (await home.json('submit', 'job.json')).id
  }
  await home.untilReplicated(await submit({ run: 'true', where: 'false' }))
  const reports = await Promise.all(others.map(({ machine }) => machine.ask('/node/replicas', {})))
  const at = reports.findIndex(({ replicas }) => !replicas.some(({ id }: { id: string }) => id.startsWith('jobs.')))
  const run = 'test -e state && exec cat state; echo saved >state; exit 85'
  const where = `Name == "n${at + 2}"`
  const id = await submit({ run: `(${run}) || exit; exit 1`, checkpoint: true, where })
  expect(await home.run('wait', id)).toMatchObject({ status: 1 })
  const keeps = ({ dataDir }: Machine): boolean => existsSync(join(dataDir, 'plugins/aem/saved', id))
  expect(others.map(({ machine }) => keeps(machine))).toEqual(others.map((_, index) => index === at))

  await home.json('node', 'pause')
  rmSync(join(home.dataDir, 'plugins/aem/saved', id), { recursive: true })
  const next = await submit({ run, checkpoint: { from: `${id}/1` } })
  expect(await home.run('wait', next)).toMatchObject({ status: 0 })
  expect(await home.run('logs', next)).toMatchObject({ stdout: 'saved\n' })
}, 300_000)
