import { expect, onTestFinished, test } from 'vitest'
import { AddressBook } from '../../../node/daemon/membership/address-book.ts'
import { openDataDirectory } from '../../../node/data/index.ts'
import type { NodeInfo } from '../../../overlay/contract/index.ts'
import { seededRng } from '../../../overlay/index.ts'
import { drawPeerId } from '../../../sim/engine/peer-ids.ts'
import { temporaryDirectory } from '../data/temporary.ts'

test('keeps the port and nodes that have shut down, until it needs their place or joins another grid', async () => {
  const data = await openDataDirectory(temporaryDirectory())
  onTestFinished(() => data.close())
  const rng = seededRng(1)
  const ids = Array.from({ length: 18 }, () => drawPeerId(rng))
  const nodes = new Map<string, NodeInfo>()
  const run = async (grid: string, events: readonly (readonly [string, NodeInfo['state']])[]): Promise<AddressBook> => {
    const book = await AddressBook.open(data, console)
    book.enter(grid, 40_000)
    const stop = book.follow('self', {
      list: () => [...nodes.values()],
      watch(listener) {
        for (const [id, state] of events) {
          const node = { id, state, addresses: [`/ip4/127.0.0.1/tcp/1/p2p/${id}`] } as unknown as NodeInfo
          nodes.set(id, node)
          listener(node)
        }
        return () => {}
      },
    })
    await stop()
    return AddressBook.open(data, console)
  }
  const peersOf = ({ contacts }: AddressBook): string[] => contacts.map(({ peer }) => peer)

  const full = await run('lab', [...ids.map((id) => [id, 'alive'] as const), [ids[0]!, 'left']])
  expect([full.port, peersOf(full)]).toEqual([40_000, ids.slice(0, 16)])
  expect(peersOf(await run('lab', [[ids[16]!, 'alive']]))).toEqual(ids.slice(1, 17))
  // A node that has moved to another cell is replaced as well.
  nodes.delete(ids[1]!)
  expect(peersOf(await run('lab', [[ids[17]!, 'alive']]))).toEqual(ids.slice(2))
  expect(peersOf(await run('other', []))).toEqual([])
})
