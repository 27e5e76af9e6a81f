import { globSync, readFileSync, statSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { temporaryDirectory } from '../aem/execution/fixture.ts'
import { createGrid, GridNode, startGrid } from '../support/grid-node.ts'
import { until } from '../support/machine.ts'
import { documentedSteps, untilCaughtUp, untilLost, untilVolumeIsWhole, WAIT_MS } from '../support/procedures.ts'

const TEST_MS = 400_000
const grid = createGrid()
const [n1, n2, n3] = grid
const n4 = new GridNode('n4')
const machines = [...grid, n4]
let earlier: string

/** Runs a section's commands, which must succeed, and returns their output. */
async function follow(heading: string): Promise<string> {
  let output = ''
  for (const { line, on } of documentedSteps(heading)) {
    const machine = machines.find(({ name }) => name === on)!
    output += await machine.text(line.replace('TICKET', /roost\d-\S+/.exec(output)?.[0] ?? ''))
    if (!line.startsWith('join')) continue
    for (const one of machines)
      await until(
        'the new store is known',
        async () => (await one.ask('/find', { where: 'FreeStore > 0', count: 4 })).nodes.length === 4,
        WAIT_MS,
      )
  }
  return output
}

beforeAll(async () => {
  n4.configure('name: n4\nuser-name: user-n4\nlisten: 127.0.0.1\nport: 0\napi-port: 0\n')
  await startGrid(grid)
  await n3.text('fs mk home')
  await n3.text('fs put - home:/f', 'precious')
  await n3.text('fs chmod 777 home:/')
  await n3.text('object put best 0.31')
  await n3.text('space set default --others write')
  earlier = await n3.submit({ run: 'true', where: 'Name == "n3"' })
  await n3.waitForJob(earlier, ({ state, copies }) => state === 'done' && copies === 3)
  await untilVolumeIsWhole(n3, 'home')
  await n1.text('vo quota set --default --cores 4')
}, TEST_MS)
afterAll(async () => {
  await n4.run('down')
  await Promise.all(machines.map((machine) => machine.end()))
})

test('only an admin removes a machine, and not the one with the recovery key', async () => {
  expect(await n2.run('node', 'rm', 'n3')).toMatchObject({ status: 4 })
  expect(await n1.run('node', 'rm', 'n33')).toMatchObject({ status: 3 })
  expect(await n1.run('node', 'rm', 'n1', '--dry-run')).toMatchObject({
    status: 7,
    stdout: expect.stringContaining("only copy of the grid's recovery key"),
  })
  await follow('Save the recovery file')
})

test('replace a machine', { timeout: TEST_MS }, async () => {
  // This result is too large for the backup that is made when its unit ends.
  const large = await n1.submit({ run: 'truncate -s 101M big', where: 'Name == "n3"', stage: { out: ['big'] } })
  await n1.waitForJob(large, 'done')
  expect(await follow('Replace a machine')).toContain('n3 has been removed from the grid')
  await n3.stop('SIGKILL')
  expect(await n1.json('node', 'rm', 'n3')).toMatchObject({ state: 'removed' })
  const to = temporaryDirectory()
  await n1.text(`get ${large} --to ${to}`)
  expect(statSync(`${to}/big`).size).toBe(101 * 1024 ** 2)
  await n4.waitForJob(earlier, 'done')
  await untilVolumeIsWhole(n4, 'home')
})

test('lose a majority, including the first machine', { timeout: TEST_MS }, async () => {
  const job = { run: 'true', where: 'Name == "n4"' }
  await n4.waitForJob(await n4.submit(job), ({ state, copies }) => state === 'done' && copies === 3)
  await untilCaughtUp(n4, [n1, n2])
  await Promise.all([n1.stop('SIGKILL'), n2.stop('SIGKILL')])
  await n4.untilAlive(1)
  await untilLost(n4, 6)
  expect((await n4.ask('/doctor')).checks).toContainEqual(expect.objectContaining({ name: 'quorum', state: 'failed' }))
  expect(await n4.run('recover', '--yes')).toMatchObject({
    status: 4,
    stderr: expect.stringContaining('roost vo recover'),
  })
  await n4.text('recover --export rescued')
  expect(n4.read('rescued/volume.home/f')).toBe('precious')
  expect(
    JSON.parse(readFileSync(globSync(`${n4.home}/rescued/space.default-*/*/objects.jsonl`)[0]!, 'utf8')),
  ).toMatchObject({ key: 'best', value: 0.31 })
  const interim = await n4.submit(job)

  n4.write('grid.key', n1.read('grid.key'))
  const output = await follow('Lose a majority')
  for (const title of [
    'job log of n1',
    'job log of n3',
    'job log of n4',
    'quota ledger',
    "the members' default spaces",
    'volume home',
  ])
    expect(output).toContain(`${title}: rebuilt`)
  expect(await n4.text('fs cat home:/f')).toBe('precious')
  await n4.text('object put next 0.29 --space @user-n3')
  expect(await n4.text('object get best next --space @user-n3')).toBe('0.31\n0.29\n')
  await n4.text('fs put - home:/g', 'new')
  for (const id of [earlier, interim, await n4.submit(job)]) await n4.waitForJob(id, 'done')
  await n4.text('ps --all')
  expect((await n4.run('vo', 'audit')).stdout).toMatch(/user-n4 +vo\.rebuild +volume\.home/)
})
