import { setTimeout as pause } from 'node:timers/promises'
import { decode, encode } from 'cborg'
import {
  asRoostError,
  shape,
  type CallEnv,
  type GrantRenewer,
  type GrantUse,
  type PeerId,
  type Runtime,
} from '../../overlay/index.ts'
import {
  copyPermit,
  provesClaim,
  volumeClaimName,
  type CheckStatement,
  type CopyClaim,
  type JobAgent,
  type JobReply,
  type JobRequest,
} from '../protocol/index.ts'

/** How long a lookup waits for the proof of a service's copy. */
const PERMIT_MS = 3_000
/** How long a renewal waits for a controller. It outlasts a failover, which must not fail a copy's reads and writes. */
const RENEW_MS_MAX = 45_000
const RETRY_MS = 1_000
const FINAL_CODES: ReadonlySet<string> = new Set(['CREDENTIAL_EXPIRED', 'CREDENTIAL_REVOKED', 'DENIED'])

const renewalShape = shape.record({ unitId: shape.text(64), permit: copyPermit })

interface Dependencies {
  readonly agent: Pick<JobAgent, 'answer' | 'controllerFor' | 'copies'>
  readonly env: Pick<CallEnv<JobRequest, JobReply>, 'call'>
  readonly check: CheckStatement
  readonly runtime: Runtime
}

/** Proves to the directory and to volumes that a node runs a copy of a member's service. */
export class CopyPermits implements GrantRenewer {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Asks the publisher of a copy for its permit, and checks it. */
  async verifyCopy(claim: CopyClaim): Promise<boolean> {
    const { check, runtime } = this.#dependencies
    const reply = await this.#ask(claim.node, { type: 'show-permit', unitId: claim.unitId })
    return reply.type === 'permit' && provesClaim(reply.permit, claim, check, runtime)
  }

  async renew({ member, volume, grantId }: GrantUse): Promise<Uint8Array | undefined> {
    const { agent, runtime } = this.#dependencies
    for (const untilMs = runtime.nowMs + RENEW_MS_MAX; ; await pause(RETRY_MS, undefined, { ref: false })) {
      let failure: unknown
      for (const order of agent.copies()) {
        const { unitId, controller: home, owner, loans = [] } = order
        if (owner !== member || !loans.some((loan) => loan.volume === volume && loan.scope?.id === grantId)) continue
        try {
          const reply = await this.#ask(agent.controllerFor(order), { type: 'sign-permit', unitId, home, volume })
          if (reply.type === 'permit') return encode({ unitId, permit: reply.permit })
        } catch (thrown) {
          failure = thrown
        }
      }
      if (failure === undefined) return undefined
      if (runtime.nowMs >= untilMs || FINAL_CODES.has(asRoostError(failure).code)) throw failure
    }
  }

  verify(renewal: Uint8Array, { member, volume, node, grantId }: GrantUse): boolean {
    const { check, runtime } = this.#dependencies
    const { unitId, permit } = renewalShape(decodeRenewal(renewal), 'renewal')
    return provesClaim(permit, { owner: member, name: volumeClaimName(volume), node, unitId, grantId }, check, runtime)
  }

  async #ask(node: PeerId, request: JobRequest): Promise<JobReply> {
    const { agent, env, runtime } = this.#dependencies
    return node === runtime.self ? agent.answer(node, request) : env.call(node, request, { timeoutMs: PERMIT_MS })
  }
}

function decodeRenewal(bytes: Uint8Array): unknown {
  try {
    return decode(bytes)
  } catch {
    throw shape.malformed('renewal', 'CBOR')
  }
}
