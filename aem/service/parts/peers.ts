import type { CallEnv } from '../../../overlay/index.ts'
import {
  JobPolicy,
  withOwnerOnlyNodes,
  jobWire,
  subjectOf,
  type JobReply,
  type JobRequest,
  type CheckStatement,
  type CommonPorts,
  type ControllerPorts,
  type SealCipher,
} from '../../protocol/index.ts'
import { sealCipherOf } from '../../secrets/index.ts'
import type { ApiDependencies } from '../api/index.ts'
import { auditedCheck } from '../auditing.ts'
import { ClientJobs } from '../client-jobs.ts'
import { CopyPermits } from '../copy-permits.ts'
import { EarlySearch } from '../early-search.ts'
import { checkWith, ReadAccess } from '../http/index.ts'
import { ControllerClient, RemoteJobs } from '../peers/index.ts'
import type { Basis } from './basis.ts'
import type { Stores } from './stores.ts'

export interface Peers {
  readonly env: CallEnv<JobRequest, JobReply>
  readonly common: CommonPorts
  readonly check: CheckStatement
  readonly sealCipher: SealCipher
  readonly readers: ReadAccess
  readonly controllers: ControllerClient
  readonly remoteJobs: RemoteJobs
  readonly earlySearch: EarlySearch
  readonly policyOf: ApiDependencies['policyOf']
  /** Set on a client machine, which forwards its requests to a gateway. */
  readonly client: ClientJobs | undefined
}

/** Serves the job protocol, and connects the plugin to the grid's other nodes, members and rules. */
export function connectPeers({ host, agent, files, ledger }: Basis & Stores): Peers {
  const { log, trust } = host
  const controllers = new ControllerClient(host, (jobId, search) => agent.findController(jobId, search))
  const check = auditedCheck(checkWith(host), host.audit)
  const readers = new ReadAccess(check, host.runtime)
  const sealCipher = sealCipherOf(host.self, (peer) => host.secretWith(peer))
  const client = host.isClient ? new ClientJobs(host, controllers, sealCipher) : undefined
  const env: CallEnv<JobRequest, JobReply> = host.serve(jobWire, client ?? agent)
  const permits = new CopyPermits({ agent, env, check: checkWith(host), runtime: host.runtime })
  host.directory.verifyCopiesWith?.((claim) => permits.verifyCopy(claim))
  files?.renewGrantsWith?.(permits)
  const remoteJobs = new RemoteJobs({ agent, controllers, env, hints: host.events, trust })
  const placement = host.policy.placement && withOwnerOnlyNodes(host.policy.placement)
  const earlySearch = new EarlySearch(host.nodes, host.runtime)
  const common: CommonPorts = {
    nodes: { ...host.nodes, find: earlySearch.find },
    policy: placement && {
      ...placement,
      // A cordoned node drains itself, but not if it has only just woken up.
      denialOn: (request, node) => host.maintenance.cordonOf?.(node.id) ?? placement.denialOn(request, node),
    },
    lastingPolicy: placement,
    check,
    sealCipher,
    ledger,
    quotas: host.quotas,
    heirOf: (member) => trust.handovers?.().get(member)?.heir,
    groupsOf: (member) => trust.members?.get(member)?.groups ?? [],
    ownersOf: (node) => trust.members?.ownersOf?.(node) ?? [],
    namedQueues: () => trust.members?.queues?.() ?? [],
    onError: ({ about, error }) => log.warn({ about, error }, 'background job task failed'),
  }
  const policyOf: Peers['policyOf'] = (job) => new JobPolicy(common, subjectOf(job))
  return {
    env,
    common,
    check,
    sealCipher,
    readers,
    controllers,
    remoteJobs,
    earlySearch,
    policyOf,
    client,
  }
}

export function standingPortsOf({
  trust,
  nodes,
  groups,
}: Basis['host']): Pick<ControllerPorts, 'isNodeRemoved' | 'isNodeDead' | 'isNodeLeaving'> {
  return {
    isNodeDead: (node) => trust.isNodeDead?.(node) === true,
    isNodeRemoved: (node) => trust.isNodeRemoved?.(node) === true,
    // A node that a rebuild has given up as lost can return for good.
    isNodeLeaving: (node) =>
      (nodes.get(node)?.state === 'alive' ? groups.recovery?.retiring.has(node) : groups.recovery?.isGivenUp(node)) ===
      true,
  }
}
