import { z } from '@hono/zod-openapi'
import { boundedJson } from '../../lib/http/index.ts'
import { createRouter, route } from '../../lib/http/routes/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, LOCAL_OR_PEER, type PeerId } from '../../overlay/index.ts'
import { FREE_SPACE_ATTRIBUTE, type StoreSpace } from '../protocol/index.ts'
import { json } from './openapi.ts'

/** How long a store may take to read its volumes' file maps. */
const MEASURE_MS = 30_000
const FIND_MS = 2_000
const STORES_COUNT_MAX = 64
const REPLY_BYTES_MAX = 4_096

const bytes = z.number().min(0)
const spaceSchema = z.object({
  usedBytes: bytes.openapi({ description: 'The sum of all fields but `freeBytes`.' }),
  freeBytes: bytes,
  liveBytes: bytes,
  snapshotBytes: bytes.openapi({ description: 'Data that snapshots keep, and no current file.' }),
  trashBytes: bytes.openapi({ description: 'Data that only the trash keeps.' }),
  garbageBytes: bytes.openapi({ description: 'Unreferenced data, unfinished uploads and overhead.' }),
  unknownBytes: bytes.openapi({ description: 'The rest, if the catalog of a volume does not answer.' }),
})
const spacesSchema = z.object({ space: z.array(spaceSchema.partial().extend({ id: z.string() })) })
export type SpaceList = z.infer<typeof spacesSchema>

export const routes = {
  ownSpace: route('GET /space', {
    summary: "Account for the space in this node's store",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(spaceSchema, 'What the store holds'),
  }),
  spaces: route('GET /stores/space', {
    summary: 'Account for the space in all running stores',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(spacesSchema, 'What each store holds. One that does not tell in time has only its id'),
  }),
}

/** Asks stores what their space holds. */
export class StoreSpaces {
  readonly #host: Pick<Host, 'nodes' | 'peerFetch' | 'log'>
  readonly #measureOwn: () => Promise<StoreSpace>
  #measuring: Promise<StoreSpace> | undefined

  constructor(host: Pick<Host, 'nodes' | 'peerFetch' | 'log'>, measureOwn: () => Promise<StoreSpace>) {
    this.#host = host
    this.#measureOwn = measureOwn
  }

  /** Measures this node's store. Concurrent requests share one scan. */
  own(): Promise<StoreSpace> {
    return (this.#measuring ??= this.#measureOwn().finally(() => (this.#measuring = undefined)))
  }

  /** Resolves with undefined if the store is down or slow. */
  async of(store: PeerId): Promise<StoreSpace | undefined> {
    try {
      const response = await this.#host.peerFetch(store)('http://peer/xfs/space', {
        signal: AbortSignal.timeout(MEASURE_MS),
      })
      return spaceSchema.parse(await boundedJson(response, REPLY_BYTES_MAX))
    } catch (thrown) {
      this.#host.log.debug({ store, error: asRoostError(thrown) }, 'a store did not account for its space')
      return undefined
    }
  }

  async all(): Promise<SpaceList> {
    const query = { where: `${FREE_SPACE_ATTRIBUTE} =!= undefined`, count: STORES_COUNT_MAX }
    const { candidates } = await this.#host.nodes.find(query, { timeoutMs: FIND_MS })
    return { space: await Promise.all(candidates.map(async ({ id }) => ({ id, ...(await this.of(id)) }))) }
  }
}

/** Creates the routes that account for space, relative to `/xfs`. */
export function spaceRoutes(spaces: StoreSpaces) {
  return createRouter()
    .openapi(routes.ownSpace, async (context) => context.json(await spaces.own(), 200))
    .openapi(routes.spaces, async (context) => context.json(await spaces.all(), 200))
}
