import type { Descriptor } from '../../../overlay/descriptor/index.ts'
import type { Layout } from '../../../overlay/layout/index.ts'
import { signLayout } from '../../../overlay/layout/layout.ts'
import { Cell } from '../../../overlay/selection/index.ts'
import type { Network } from '../../engine/index.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { anHourAgo, settleAll } from '../phases/established.ts'
import type { ScenarioContext } from '../scenario.ts'

/** The tables of all nodes of a grid. Nodes appear as indexes, because the seed determines their ids and attributes. */
export interface GridTables {
  readonly layouts: readonly Layout[]
  /** The distinct member lists of all cells. */
  readonly memberLists: readonly Uint32Array[]
  readonly nodes: readonly NodeTables[]
}

export interface NodeTables {
  /** An index into `layouts`, or undefined in a grid of few cells. */
  readonly layout?: number | undefined
  /** The home cell, and that of each grouping. `members` is an index into `memberLists`. */
  readonly cells: readonly { readonly depth: number; readonly members: number; readonly contacts: Uint32Array }[]
  /** The peer sampling view, followed by the sample from which layouts are learned. */
  readonly sample: Uint32Array
  /** The nodes to which a connection is open, with `--connections tcp`. */
  readonly connected: Uint32Array
}

/** Copies the tables of a grid whose nodes are all up. */
export function captureTables(grid: DiscoveryGrid, { connections }: Network): GridTables {
  const layouts: Layout[] = []
  const memberLists: Uint32Array[] = []
  const listNumbers = new Map<string, number>()
  const indexesOf = (descriptors: readonly Descriptor[]): Uint32Array =>
    new Uint32Array(descriptors.map(({ peer }) => grid.indexOf(peer)))
  const numberOf = (members: Cell): number => {
    const digest = members.summary().join()
    if (!listNumbers.has(digest)) listNumbers.set(digest, memberLists.push(indexesOf(members.descriptors())) - 1)
    return listNumbers.get(digest)!
  }
  const nodes = Array.from({ length: grid.nodesCount }, (_, index): NodeTables => {
    const { layout, cells, sample } = grid.discoveryAt(index).known()
    if (layout !== undefined && !layouts.includes(layout)) layouts.push(layout)
    return {
      layout: layout && layouts.indexOf(layout),
      cells: cells.map(({ depth, members, contacts }) => ({
        depth,
        members: numberOf(members),
        contacts: indexesOf(contacts),
      })),
      sample: indexesOf([...grid.discoveryAt(index).shuffled(), ...sample]),
      connected: new Uint32Array(connections?.peersOf(index) ?? []),
    }
  })
  return { layouts, memberLists, nodes }
}

/** Starts the nodes of an empty grid with saved tables. */
export async function restoreTables(context: ScenarioContext, grid: DiscoveryGrid, tables: GridTables): Promise<void> {
  const { connections } = context.simulation.network
  for (const [index, { connected }] of tables.nodes.entries())
    for (const peer of connected) connections?.open(index, peer)
  const everyone = tables.nodes.map(() => grid.discoveryAt(grid.add()).own())
  const descriptorsAt = (indexes: Uint32Array): Descriptor[] => Array.from(indexes, (index) => everyone[index]!)
  // The clock starts again, so the saved layouts would lie in the future.
  const layouts = tables.layouts.map(({ epoch, sampleCount, borders, groupings, unsure }) =>
    signLayout({ epoch, sampleCount, borders, groupings, unsure }, anHourAgo(grid.runtime)),
  )
  const memberLists = tables.memberLists.map((indexes) => {
    const members = new Cell()
    for (const descriptor of descriptorsAt(indexes)) members.put(descriptor)
    return members
  })
  await settleAll(context, grid, everyone, (index) => {
    const { layout, cells, sample } = tables.nodes[index]!
    return {
      layout: layout === undefined ? undefined : layouts[layout],
      cells: cells.map(({ depth, members, contacts }) => ({
        depth,
        members: memberLists[members]!,
        contacts: descriptorsAt(contacts),
      })),
      sample: descriptorsAt(sample),
    }
  })
}
