import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { InternetGrid } from '../../support/internet-grid.ts'
import { until } from '../../support/machine.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'

const whyNot = whyNoNamespaces()
if (whyNot !== undefined) console.warn(`skipped: ${whyNot}`)

const DAEMONS_COUNT = 5
/** Exceeds all failure detection timeouts. The simulator covers a suspend of one hour. */
const SLEEP_MS = 80_000

describe.skipIf(whyNot !== undefined)('suspended machines', () => {
  let grid: InternetGrid
  beforeAll(async () => {
    grid = await InternetGrid.of(DAEMONS_COUNT)
  })
  afterAll(() => grid?.end())

  test('rejoin and see all members after waking, even on another network', async () => {
    const { internet, members } = grid
    const [sleeper, mover] = [members[2]!, members[3]!]
    const awake = members.filter((member) => member !== sleeper && member !== mover)
    for (const { daemon } of [sleeper, mover]) daemon.kill('SIGSTOP')
    const sinceMs = performance.now()
    await until('they are missed', () => grid.agree(awake))
    // Suspend on one network and resume on another.
    internet.readdress(mover.host)
    await sleep(SLEEP_MS - (performance.now() - sinceMs))
    for (const { client } of awake) expect(await client.metric('roost_net_admitted_peers_count')).toBe(awake.length - 1)

    for (const { daemon } of [sleeper, mover]) daemon.kill('SIGCONT')
    await until('all see all', () => grid.isConverged())
    await until('all reach all', () => grid.queriesFindAll())
    expect((await mover.machine.run('run', '--', 'true')).status).toBe(0)
  })
})
