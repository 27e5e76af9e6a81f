import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { InternetGrid, type NamespacedMember } from '../../support/internet-grid.ts'
import { until } from '../../support/machine.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'

const whyNot = whyNoNamespaces()
if (whyNot !== undefined) console.warn(`skipped: ${whyNot}`)

const LEARNED_MS_MAX = 30_000

describe.skipIf(whyNot !== undefined)('a machine whose addresses change', () => {
  let grid: InternetGrid
  beforeAll(async () => {
    grid = await InternetGrid.of(4)
  })
  afterAll(() => grid?.end())

  test('advertises its new addresses and is reached at them', { timeout: 180_000 }, async () => {
    const { internet, members } = grid
    // Move two at once, so that neither knows the other's new address.
    const movers = members.slice(1, 3)
    const before = await Promise.all(movers.map(addressesOf))
    for (const { host } of movers) internet.readdress(host)
    const isLearned = async (): Promise<boolean> => {
      const views = await Promise.all(
        movers.flatMap((mover, index) =>
          members.map(async ({ client }) => {
            const { nodes } = (await client.ask('/nodes')).body
            const { addresses } = nodes.find(({ id }: any) => id === mover.id)
            return addresses.length === 2 && !addresses.some((address: string) => before[index]!.includes(address))
          }),
        ),
      )
      return views.every(Boolean)
    }
    const isOver = async (): Promise<boolean> =>
      (await isLearned()) && (await grid.isConverged()) && (await grid.queriesFindAll())
    await until('all nodes know and reach the new addresses', isOver, LEARNED_MS_MAX)
    for (const { machine, host } of movers) {
      const { state, addresses } = await machine.ask('/net/check', {})
      expect(state).toBe('reachable')
      expect(addresses).toEqual([
        expect.stringContaining(`/ip4/192.0.2.${host.number + 100}/`),
        expect.stringContaining(`/ip6/2001:db8::${host.number + 100}/`),
      ])
    }

    await grid.join('n5', internet.publicHost(), members[0]!)
    await until('a new node finds them too', () => grid.isConverged(), LEARNED_MS_MAX)
    await expect.poll(() => grid.queriesFindAll()).toBe(true)
  })
})

async function addressesOf({ client }: NamespacedMember): Promise<readonly string[]> {
  return (await client.status()).addresses
}
