import { hash } from 'node:crypto'
import { type OpenAPIHono, z } from '@hono/zod-openapi'
import { boundedJson } from '../../lib/http/index.ts'
import { createRouter, route } from '../../lib/http/routes/index.ts'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { BoundedMap, type PeerId } from '../../overlay/index.ts'
import { json } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

/**
 * Two nodes that create a volume at once would both find its name free. So each first claims the name on the live node
 * that a hash of the name ranks first. This needs no majority, because a server must be able to create volumes while
 * the laptops are off. It therefore cannot help nodes that do not reach each other.
 */

/** How long a claim lasts, by which time the catalog is in the directory. */
const CLAIM_MS = 30_000
const CLAIMS_COUNT_MAX = 1_000
const ARBITERS_TRIED_MAX = 3
const ASK_MS = 5_000
const ANSWER_BYTES_MAX = 1_024

const answerSchema = z.object({ isGranted: z.boolean() })

export const routes = {
  claim: route('POST /volumes/{volume}/name-claim', {
    summary: 'Claim the name of a volume that the calling node is about to create',
    access: { callers: ['peer'] },
    audit: { when: 'refused' },
    isInternal: true,
    request: { params: volumeParamsSchema },
    responses: json(answerSchema, 'Whether no other node has claimed it'),
  }),
}

export class NameClaims {
  readonly #host: Pick<Host, 'self' | 'nodes' | 'runtime' | 'peerFetch' | 'log'>
  readonly #claims = new BoundedMap<string, { readonly node: PeerId; readonly untilMs: number }>(CLAIMS_COUNT_MAX)

  constructor(host: Pick<Host, 'self' | 'nodes' | 'runtime' | 'peerFetch' | 'log'>) {
    this.#host = host
  }

  /** Returns false if another node has just claimed the name. */
  async claim(name: string): Promise<boolean> {
    const { self, nodes, log } = this.#host
    const arbiters = nodes
      .list()
      .filter(({ state }) => state === 'alive')
      .map(({ id }) => ({ id, rank: hash('sha256', `${name} ${id}`) }))
      .sort((one, other) => (one.rank < other.rank ? -1 : 1))
    for (const { id } of arbiters.slice(0, ARBITERS_TRIED_MAX))
      try {
        return id === self ? this.#grant(name, self) : await this.#ask(id, name)
      } catch (error) {
        // It is down, or has no file plugin.
        log.debug({ node: id, volume: name, error }, 'failed to claim the name of a volume')
      }
    return true
  }

  routes(): OpenAPIHono<RouteBindings> {
    const app = createRouter()
    app.openapi(routes.claim, (context) =>
      context.json({ isGranted: this.#grant(context.req.valid('param').volume, context.env.caller.peer!) }, 200),
    )
    return app
  }

  #grant(name: string, node: PeerId): boolean {
    const [{ nowMs }, claim] = [this.#host.runtime, this.#claims.get(name)]
    if (claim && nowMs < claim.untilMs) return claim.node === node
    this.#claims.renew(name, { node, untilMs: nowMs + CLAIM_MS })
    return true
  }

  async #ask(arbiter: PeerId, name: string): Promise<boolean> {
    const url = `http://peer/xfs/volumes/${encodeURIComponent(name)}/name-claim`
    const response = await this.#host.peerFetch(arbiter)(url, { method: 'POST', signal: AbortSignal.timeout(ASK_MS) })
    return answerSchema.parse(await boundedJson(response, ANSWER_BYTES_MAX)).isGranted
  }
}
