import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { InternetGrid, type NamespacedMember } from '../../support/internet-grid.ts'
import { until, type Machine } from '../../support/machine.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'

test.skipIf(whyNoNamespaces() !== undefined)(
  'two machines work through a third while their link is broken, and directly once it is back',
  { timeout: 400_000 },
  async () => {
    const grid = new InternetGrid()
    onTestFinished(() => grid.end())
    const { internet } = grid
    const [serverHost, deskHost] = [internet.publicHost(), internet.publicHost()]
    internet.cut([serverHost], [deskHost])
    const hub = await grid.join('hub', internet.publicHost())
    const server = await grid.join('server', serverHost, hub)
    const desk = await grid.join('desk', deskHost, hub)
    const untilRouted = (via: string | undefined): Promise<void> =>
      until(
        `both ends are connected via ${via}`,
        async () => (await viaOf(desk, server)) === via && (await viaOf(server, desk)) === via,
        120_000,
      )

    await untilRouted('hub')
    await server.machine.json('node', 'availability', 'always')
    for (const { machine } of [hub, desk]) await machine.json('node', 'availability', 'sometimes')
    await until('the server finds every store', async () => {
      const { nodes } = await server.machine.ask('/find', { where: 'FreeStore > 0', count: 3 })
      return nodes.length === 3
    })
    await server.machine.json('fs', 'mk', 'data', '--copies', '3', '--quorum', '3')
    await server.machine.json('fs', 'chmod', '777', 'data:/')
    await expectFileMoves(desk.machine, server.machine, 'never-met')
    expect((await desk.machine.run('net', 'check')).stdout).toContain('through a relay (hub): server')
    expect((await desk.machine.run('net', 'links')).stdout).toMatch(/^server +\w+ +hub /m)

    internet.heal()
    await untilRouted(undefined)
    await expectFileMoves(desk.machine, server.machine, 'direct')

    internet.drop([[serverHost, deskHost]])
    await expectFileMoves(desk.machine, server.machine, 'one-way')
    const ran = await desk.machine.run('run', '--where', 'Name == "server"', '--', 'echo', 'done')
    expect(ran, ran.stderr).toMatchObject({ status: 0, stdout: 'done\n' })
    await untilRouted('hub')
    expect(grid.machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
  },
)

async function viaOf(from: NamespacedMember, to: NamespacedMember): Promise<string | undefined> {
  const { links } = await from.machine.ask('/net/links')
  return links.find(({ peer }: any) => peer === to.id)?.via?.name
}

/** Writes a file of several objects to all three stores, and reads it on another machine. */
async function expectFileMoves(from: Machine, to: Machine, name: string): Promise<void> {
  const bytes = randomBytes(3_000_000)
  writeFileSync(join(from.home, name), bytes)
  await until(
    `every store has ${name}`,
    async () => Boolean(await from.json('fs', 'put', name, `data:/${name}`)),
    120_000,
  )
  await to.json('fs', 'get', `data:/${name}`, name)
  expect(readFileSync(join(to.home, name)).equals(bytes)).toBe(true)
}
