import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { CONFIG_FILE, createGrid, startGrid, waitForMembers } from '../../support/grid-node.ts'
import { Machine, until } from '../../support/machine.ts'

const WAIT_MS = 90_000
const grid = createGrid()
const [n1, n2, n3] = grid
const laptop = new Machine({ ROOST_USER_NAME: 'carol' })
const machines = [...grid, laptop]

afterAll(async () => {
  await laptop.run('down')
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

const hasTombstone = async ({ dataDir }: Machine): Promise<boolean> => existsSync(join(dataDir, 'dissolved'))

test(
  "a dissolved volume's name is reused by a client, and on a machine that was off",
  { timeout: 240_000 },
  async () => {
    await startGrid(grid)
    await n2.stop()
    n2.write(CONFIG_FILE, n2.read(CONFIG_FILE).replace('xfs: {', 'xfs: { empty-catalogs: 0,'))
    await n2.start()
    await waitForMembers(grid)
    await laptop.json('join', '--client', (await n1.json('invite')).ticket)
    await n1.text('fs mk home')
    await n1.text('fs mk scratch --shared')
    await n1.text('fs put - scratch:/f', 'old')
    expect((await laptop.run('fs', 'cat', 'scratch:/f')).stdout).toBe('old')

    await n3.stop('SIGKILL')
    await n1.text('fs rm-volume scratch --yes')
    await n1.text('fs purge-volume scratch')
    for (const node of [n1, n2]) await until('the catalog is dissolved', () => hasTombstone(node), WAIT_MS)
    const { volumes, unreachable } = await n1.json('fs', 'ls')
    expect([volumes, unreachable]).toEqual([['home'], undefined])
    expect(await n2.run('fs', 'cat', 'scratch:/f')).toMatchObject({ status: 3 })

    await laptop.json('fs', 'mk', 'scratch', '--shared')
    expect(await laptop.runWith({ stdin: 'new' }, 'fs', 'put', '-', 'scratch:/f')).toMatchObject({ status: 0 })
    await n3.start()
    await until('the stale replica has learned of it', () => hasTombstone(n3), WAIT_MS)
    for (const node of grid) expect(await node.text('fs cat scratch:/f')).toBe('new')
    expect((await n3.run('doctor')).stdout).toContain('plugin xfs')
  },
)
