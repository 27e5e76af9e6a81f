import { policyDenied, type PeerId, type PolicyDecision, type PolicyNode } from '../../../overlay/index.ts'
import { KERBEROS_ATTRIBUTE, kerberosTagOf, NETWORK_ONLY_FOR_ATTRIBUTE } from '../jobspec/index.ts'
import type { UnitOrder } from '../model/index.ts'
import type { CommonPorts } from '../ports/index.ts'
import { requestOf, subjectOfOrder, type PolicySubject } from './subject.ts'

/** What the grid policy and nodes' own policies say about one job or reservation. */
export class JobPolicy {
  readonly #ports: Pick<CommonPorts, 'policy' | 'nodes'>
  readonly #subject: PolicySubject

  constructor(ports: Pick<CommonPorts, 'policy' | 'nodes'>, subject: PolicySubject) {
    this.#ports = ports
    this.#subject = subject
  }

  /** Why the job may not run on any node, if that is so. */
  get denial(): string | undefined {
    return this.#ports.policy?.denial(requestOf(this.#subject))
  }

  /** A key that is equal for jobs that may use the same nodes. */
  get classKey(): string {
    return (this.#subject.networkBootDenial === undefined ? '' : 'credentials ') + this.#policyKey
  }

  get #policyKey(): string {
    const { job, seesGpus } = this.#subject
    const key = this.#ports.policy?.classOf(requestOf(this.#subject))
    if (job.kerberos) return `${key ?? ''} ${this.#subject.owner} kerberos ${job.isolate?.network}`
    if (job.isolate?.network) return `${key ?? ''} ${this.#subject.owner} network`
    return key !== undefined && (job.exclusive || seesGpus) ? `${key} ${this.#subject.owner}` : (key ?? '')
  }

  /** Returns why a node must not even see the job's submission, if that is so. */
  withheldFrom(node: PeerId): string | undefined {
    return this.#ports.nodes.isNetworkBooted?.(node) ? this.#subject.networkBootDenial : undefined
  }

  denialOn({ id, attributes }: PolicyNode): PolicyDecision {
    const { policy, nodes } = this.#ports
    const withheld = this.withheldFrom(id)
    if (withheld !== undefined || !policy) return withheld
    const known = attributes ?? nodes.get(id)?.attributes
    const { job, owner } = this.#subject
    if (job.isolate?.network && (known?.[NETWORK_ONLY_FOR_ATTRIBUTE] ?? owner) !== owner)
      return "the job asks for a network, and the node gives other members' jobs none"
    const mapped = job.kerberos && known?.[KERBEROS_ATTRIBUTE]
    if (Array.isArray(mapped) && !mapped.includes(kerberosTagOf(owner)))
      return "the node has no Kerberos principal for the job's owner"
    // In a large grid, a node may be unknown here. It decides for itself when it is asked to confirm.
    return known ? policy.denialOn(requestOf(this.#subject, known), { id, attributes: known }) : this.denial
  }

  /** Returns the reason for each of these nodes that may not run the job. */
  async denialsOn(nodes: readonly PolicyNode[]): Promise<Map<PeerId, string>> {
    const denials = await Promise.all(nodes.map(async (node) => [node.id, await this.denialOn(node)] as const))
    return new Map(denials.flatMap(([id, denial]) => (denial === undefined ? [] : [[id, denial]])))
  }

  /** Returns a reason if each of these nodes is known to forbid the job. It does not wait for any. */
  denialOnAll(nodes: readonly PolicyNode[]): string | undefined {
    let first: string | undefined
    for (const node of nodes) {
      const decision = this.denialOn(node)
      if (typeof decision !== 'string') return undefined
      first ??= decision
    }
    return first
  }

  /** Throws `DENIED` if the job may not run on any node. */
  require(): void {
    throwIfDenied(this.denial)
  }

  /** Fails with `DENIED` unless the job may run on a node. Returns a promise only if the decision takes time. */
  requireOn(node: PolicyNode): Promise<undefined> | undefined {
    const decision = this.denialOn(node)
    return decision instanceof Promise ? decision.then(throwIfDenied) : throwIfDenied(decision)
  }
}

/** Checks a verified order on the worker that would run it, like `JobPolicy.requireOn`. */
export function authorizeOrder(
  order: UnitOrder,
  self: PeerId,
  ports: Pick<CommonPorts, 'policy' | 'nodes'>,
): Promise<undefined> | undefined {
  if (!ports.policy) return undefined
  return new JobPolicy(ports, subjectOfOrder(order)).requireOn({
    id: self,
    attributes: ports.nodes.get(self)?.attributes ?? {},
  })
}

function throwIfDenied(denial: string | undefined): undefined {
  if (denial !== undefined) throw policyDenied(denial)
}
