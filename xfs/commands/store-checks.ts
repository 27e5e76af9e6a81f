import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError } from '../../overlay/index.ts'
import type { Scrubbed, VolumeReport } from '../service/index.ts'
import { COMPARE_CURSOR, runConcurrently } from '../protocol/index.ts'
import { GridFiles } from './grid-files.ts'
import { listNodes, type KnownNode } from './node-names.ts'

/** The query for all nodes that have a store, including full ones. */
const STORES = { where: 'FreeStore =!= undefined', count: 100_000, timeoutMs: 60_000 }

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

/** Has every store compare itself with a volume's catalog. With `readsData`, each also verifies its objects. */
export async function checkStores(
  context: CommandContext,
  name: string,
  { readsData }: { readonly readsData: boolean },
): Promise<{ readonly stores: readonly ScrubResult[]; readonly silentCount: number }> {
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
      for (const start of readsData ? [COMPARE_CURSOR, ''] : [COMPARE_CURSOR])
        for (let after: string | undefined = start; after !== undefined;) {
          const query = new URLSearchParams({ id, after })
          const page: Scrubbed = await grid.send(name, 'POST', `/stores/${sum.store}/scrub?${query}`)
          sum.objectsCount += page.objectsCount
          sum.damagedCount += page.damagedCount
          after = page.next
          if (after !== undefined && sum.objectsCount > 0)
            output.progress(`${sum.node}: ${sum.objectsCount} objects so far`)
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
  return { stores, silentCount: rejected.silent }
}

async function listFailedNodes(context: CommandContext): Promise<readonly KnownNode[]> {
  const nodes = await listNodes(context)
  return nodes.filter(({ state }) => state === 'dead' || state === 'suspect')
}

async function findStores({ fetch }: CommandContext): Promise<FoundStores> {
  const response = await fetch('http://roost/find', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...STORES, isPatient: true }),
  })
  return (await response.json()) as FoundStores
}
