import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { Scrubbed, VolumeReport } from '../service/index.ts'
import { runConcurrently } from '../protocol/index.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { listNodes, type KnownNode } from './node-names.ts'

/** The query for all nodes that have a store, including full ones. */
const STORES = { where: 'FreeStore =!= undefined', count: 1_000 }

interface FoundStores {
  readonly nodes: readonly Pick<KnownNode, 'id' | 'name'>[]
  readonly rejected: { readonly silent: number }
}

interface ScrubResult {
  readonly store: string
  readonly node: string
  objectsCount: number
  damagedCount: number
  error?: string
}

/** Implements `roost fs scrub`: every store verifies its objects of a volume, and damaged ones are repaired. */
export async function scrub(context: CommandContext, name: string): Promise<void> {
  const grid = new GridFiles(context)
  const { output } = context
  const [{ id }, { nodes, rejected }] = await Promise.all([
    grid.get<VolumeReport>(`/volumes/${name}`),
    findStores(context),
  ])
  const stores: ScrubResult[] = []
  const read = async (sum: ScrubResult): Promise<void> => {
    stores.push(sum)
    try {
      for (let after: string | undefined = ''; after !== undefined;) {
        const query = new URLSearchParams({ id, after })
        const page: Scrubbed = await grid.send(name, 'POST', `/stores/${sum.store}/scrub?${query}`)
        sum.objectsCount += page.objectsCount
        sum.damagedCount += page.damagedCount
        after = page.next
        if (after !== undefined) output.progress(`${sum.node}: ${sum.objectsCount} objects so far`)
      }
    } catch (thrown) {
      sum.error = asRoostError(thrown).message
    }
  }
  await runConcurrently(
    (async function* () {
      for (const node of nodes) yield () => read({ store: node.id, node: node.name, objectsCount: 0, damagedCount: 0 })
    })(),
  )
  for (const node of await listFailedNodes(context))
    if (!stores.some(({ store }) => store === node.id))
      stores.push({ store: node.id, node: node.name, objectsCount: 0, damagedCount: 0, error: 'node is down' })
  output.document({ name, stores })
  output.table(
    stores.map(({ node, objectsCount, damagedCount, error = '' }) => ({
      node,
      objects: objectsCount,
      damaged: damagedCount,
      error,
    })),
    ['node', 'objects', 'damaged', 'error'],
  )
  if (stores.some(({ damagedCount }) => damagedCount > 0))
    output.progress('damaged objects will be restored from other nodes')
  const missed = stores.filter(({ error }) => error !== undefined).map(({ node }) => node)
  if (missed.length === 0 && rejected.silent === 0) return
  const which = missed.join(', ') || `${countText(rejected.silent, 'node')} that did not answer`
  throw new RoostError('STORES_UNREACHABLE', `volume ${name} was not scrubbed on ${which}`, {
    hint: 'run the command again once `roost nodes` shows these nodes as alive',
  })
}

async function listFailedNodes(context: CommandContext): Promise<readonly KnownNode[]> {
  const nodes = await listNodes(context)
  return nodes.filter(({ state }) => state === 'dead' || state === 'suspect')
}

async function findStores({ fetch }: CommandContext): Promise<FoundStores> {
  const response = await fetch('http://roost/find', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(STORES),
  })
  return (await response.json()) as FoundStores
}
