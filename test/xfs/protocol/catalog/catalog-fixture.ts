import { StoredCatalog } from '../../../../migrations/catalog/index.ts'
import {
  GENERATION_STRIDE,
  seededRng,
  STATEMENT_CONTEXT,
  statementToSign,
  type PeerId,
} from '../../../../overlay/index.ts'
import { SimulatedCrypto } from '../../../../sim/engine/crypto.ts'
import { drawPeerId } from '../../../../sim/engine/peer-ids.ts'
import {
  USE_ACTION,
  type CatalogCommand,
  type CatalogHost,
  type CatalogQuery,
  type CatalogReply,
  type Health,
  type SignedAuthorization,
} from '../../../../xfs/protocol/index.ts'

const rng = seededRng(1)
export const OWNER = drawPeerId(rng)
export const OTHER = drawPeerId(rng)
export const STORE = drawPeerId(rng)

export const VO = 'grid'
export const cryptoOf = (peer: PeerId): SimulatedCrypto => new SimulatedCrypto(peer, 1)

/** Returns a member's signed authorisation for a node. */
export function signAuthorization(
  member: PeerId,
  { volume = 'home', node = STORE, atMs = 1 } = {},
): SignedAuthorization {
  const nonce = new Uint8Array(16)
  const statement = { action: USE_ACTION, body: { volume, node }, atMs, nonce }
  const signature = cryptoOf(member).sign(STATEMENT_CONTEXT, statementToSign(VO, statement))
  return { volume, node, atMs, nonce, signature }
}

/** A command or query whose sender defaults to the volume's owner. */
type Request<One> = One extends unknown ? Omit<One, 'by' | 'atMs'> & { readonly by?: PeerId } : never

export interface CatalogFixtureOptions {
  readonly quotaBytes?: number
  readonly quorumCount?: number
  readonly isAttested?: boolean
  readonly isPrivate?: boolean
  /** The VO's policy. */
  readonly authorize?: CatalogHost['policy']['authorize']
  readonly host?: Partial<CatalogHost>
  readonly health?: () => Health | undefined
}

/** Drives a catalog directly, as its Raft log would. `OWNER` and `OTHER` have both authorised the node `STORE`. */
export class CatalogFixture {
  readonly catalog: StoredCatalog
  #index = 0
  #atMs = 0

  constructor({
    quorumCount = 1,
    health = () => undefined,
    authorize = () => {},
    host,
    ...policy
  }: CatalogFixtureOptions = {}) {
    this.catalog = new StoredCatalog({
      runtime: {
        self: STORE,
        wallMs: 0,
        crypto: cryptoOf(STORE),
        get nowMs() {
          return performance.now()
        },
      },
      vo: VO,
      policy: { authorize },
      members: () => [STORE],
      health,
      damaged: () => {},
      requestRepair: () => {},
      ...host,
    })
    this.execute({
      type: 'found',
      id: 'home-000000000000',
      word: signAuthorization(OWNER),
      secret: new Uint8Array(16),
      copiesCount: 2,
      quorumCount,
      ...policy,
    })
    this.execute({ type: 'vouch', by: OTHER, word: signAuthorization(OTHER) })
  }

  /** Advances group time and renews both members' authorisations. */
  advance(ms: number): void {
    this.#atMs += ms
    for (const by of [OWNER, OTHER])
      this.execute({ type: 'vouch', by, word: signAuthorization(by, { atMs: this.#atMs }) })
  }

  /** Continues the log as a recovery would. */
  startGeneration(generation: number): void {
    this.#index = generation * GENERATION_STRIDE
  }

  execute(request: Request<CatalogCommand>, peer = STORE): CatalogReply {
    const command = this.catalog.command({ by: OWNER, ...request, atMs: 1_000 + this.#index }, 'command')
    this.catalog.admit(command, peer)
    return this.catalog.apply(command, { index: ++this.#index, atMs: this.#atMs, peer })
  }

  /** Runs a command through all of the leader's checks, and returns a function that commits it. */
  propose(request: Request<CatalogCommand>, peer = STORE): 'busy' | (() => CatalogReply) {
    const sent = this.catalog.command({ by: OWNER, ...request, atMs: 0 }, 'command')
    const command = this.catalog.rewrite(sent, peer, '') ?? sent
    const release = command === 'busy' ? command : this.catalog.hold(command, '', peer)
    if (release === 'busy') return release
    return () => {
      try {
        return this.execute(command as CatalogCommand, peer)
      } finally {
        release?.()
      }
    }
  }

  query(asked: Request<CatalogQuery>, peer = STORE): CatalogReply {
    return this.catalog.read(this.catalog.query({ by: OWNER, ...asked }, 'query'), peer)
  }

  /** Writes a file of the given size, with all chunks on one store. */
  write(path: string, sizeBytes: number, { by = OWNER }: { readonly by?: string } = {}): CatalogReply {
    const extents = Array.from({ length: Math.ceil(sizeBytes / MIB) }, (_, at) => ({
      hash: String(at).padStart(64, '0'),
      bytes: Math.min(MIB, sizeBytes - at * MIB),
      stores: [0],
    }))
    return this.execute({ type: 'write', by, place: { path }, mode: 0o644, sizeBytes, stores: [STORE], extents })
  }
}

/** Returns all paths that match an expression, across all pages. */
export function foundIn(fixture: CatalogFixture, where: string, { path = '/', by = OWNER } = {}): string[] {
  const found: string[] = []
  for (let after: string | undefined = ''; after !== undefined;) {
    const page = fixture.query({ type: 'find', by, place: { path }, where, after })
    if (page.type !== 'found') throw new Error(page.type)
    found.push(...page.found.map((one) => one.path))
    after = page.next
  }
  return found
}

export const MIB = 1_048_576
