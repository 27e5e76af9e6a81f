import { join } from 'node:path'
import type { Log, Member, Nodes, WholeGrid } from '../../overlay/contract/index.ts'
import {
  asRoostError,
  AUDIT_ACTION,
  AuditLog,
  auditQueryShape,
  mayStoreOn,
  isRefusal,
  parseSignedStatement,
  partsOfChain,
  RoostError,
  shape,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  type Audit,
  type AuditEntry,
  type AuditReader,
  type PeerId,
  type ProtocolHost,
  type RequestEvent,
  type RosterStatement,
  type UnansweredNode,
  resolveNode,
  type AskedNode,
} from '../../overlay/index.ts'
import { decode } from '../codec/index.ts'
import { currentRequest } from '../api/index.ts'
import type { AuditReport, AuditSearch, AuditSurface, AuditVerification } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'
import { AuditFiles } from './disk.ts'
import { rosterRecordOf } from './roster-records.ts'

/** How long a shutdown waits for the last records to reach their replicas. */
const CLOSE_MS_MAX = 500
/** The minimum interval between log lines about a failing disk. */
const WARNING_GAP_MS = 60_000
const PROOF_BYTES_MAX = 6_144

const proofBody = shape.record({ node: shape.peerId })

export interface AuditDependencies {
  readonly dataDir: string
  readonly restoredAtMs?: number | undefined
  readonly isClient: boolean
  readonly network: ProtocolHost
  readonly nodes: Pick<Nodes, 'list' | 'get' | 'watch' | 'hasSeveralCells' | 'isNetworkBooted'>
  readonly grid: WholeGrid
  readonly vo: Vo
  readonly log: Log
}

/** Connects the audit log to this machine's disk, roster and HTTP API. */
export class DaemonAudit implements Audit, AuditSurface {
  readonly #parts: AuditDependencies
  readonly #log: AuditLog
  readonly #unwatch: readonly (() => void)[]
  /** The revoked nodes whose attempt to connect has been recorded. They keep trying. */
  readonly #turnedAway = new Set<PeerId>()
  /** The names in the last census. */
  #names = new Map<PeerId, string>()
  #warnedAtMs = -Infinity

  constructor(parts: AuditDependencies) {
    const { dataDir, isClient, network, nodes, vo } = (this.#parts = parts)
    this.#log = new AuditLog(network, {
      grid: vo.fingerprint,
      disk: new AuditFiles(join(dataDir, 'audit', vo.fingerprint.slice(0, 16))),
      isClient,
      restoredAtMs: parts.restoredAtMs,
      nodes: () =>
        nodes
          .list()
          .filter(({ id }) => ['active', 'unknown'].includes(vo.roster.view.standingOf('node', id)))
          .map((node) => ({
            id: node.id,
            isUp: node.state === 'alive' || node.state === 'suspect',
            mayStore: mayStoreOn(nodes, node),
          })),
      allNodes: () => this.#allNodes(),
      fanOut: parts.grid.fanOut,
      sponsorOf: (node) => vo.members.sponsorOf(node),
      withNames: (text) => this.#withNames(text),
      authenticate: (proof, from) => this.#authenticate(proof, from),
      onError: (error) => this.#warn(error),
    })
    this.#unwatch = [
      nodes.watch(({ id }) => this.#log.nodeChanged(id)),
      vo.roster.watch((added) => this.#attributeToRequest(added)),
    ]
  }

  record(event: RequestEvent): void {
    this.#log.record(event)
  }

  readonly describe: Audit['describe'] = (signed, details) => currentRequest()?.describe(signed, details)

  /** Records a refused attempt to join, log in or connect. */
  refused(action: string, peer: PeerId, thrown: unknown): void {
    const { code } = asRoostError(thrown)
    if (action === 'node.connect') {
      if (code !== 'CREDENTIAL_REVOKED' || this.#turnedAway.has(peer) || !this.#parts.vo.roster.view.nodes.has(peer))
        return
      this.#turnedAway.add(peer)
    }
    if (isRefusal(code)) this.record({ action, from: peer, result: code })
  }

  async search(proof: string, { mine, ...asked }: AuditSearch): Promise<AuditReport> {
    const { vo, network } = this.#parts
    const reader = this.#authenticate(proof, network.self)
    const isOwn = mine === 'true' || !reader.isAdmin
    const member = asked.member === undefined ? undefined : vo.members.resolve(asked.member).id
    if (isOwn && member !== undefined && member !== reader.member)
      throw new RoostError('DENIED', "only an admin can read another member's audit records", {
        hint: 'leave out --member to see your own',
      })
    const node = asked.node === undefined ? undefined : await this.#resolveNode(asked.node)
    const query = auditQueryShape(
      { ...asked, member: isOwn ? reader.member : member, node, isDirect: mine === 'true' },
      'query',
    )
    const statements = vo.roster.entries.map((entry) => rosterRecordOf(entry, vo.roster.view))
    const { entries, unanswered } = await this.#log.search(proof, query, statements)
    return { records: entries.map((entry) => this.#present(entry)), ...this.#coverage(isOwn, unanswered) }
  }

  async verify(proof: string): Promise<AuditVerification> {
    const { isAdmin } = this.#authenticate(proof, this.#parts.network.self)
    const { chains, faults, unanswered } = await this.#log.verify(proof)
    const about = (chain: string): { chain: string; node: Member; subject: Member } => {
      const { node, subject } = partsOfChain(chain)
      return { chain, node: this.#named(node), subject: this.#named(subject) }
    }
    return {
      isIntact: faults.length === 0,
      chains: chains.map((one) => ({ ...one, ...about(one.chain), holders: one.holders.map((id) => this.#named(id)) })),
      faults: faults.map((one) => ({ ...one, ...about(one.chain), holder: this.#named(one.holder) })),
      ...this.#coverage(!isAdmin, unanswered),
    }
  }

  async stop(): Promise<void> {
    for (const unwatch of this.#unwatch) unwatch()
    await this.#log.close(CLOSE_MS_MAX)
  }

  /** Gives the request that added statements their details, which lets searches show where they were signed. */
  #attributeToRequest(added: readonly RosterStatement[]): void {
    const request = currentRequest()
    if (!request) return
    const { entries, view } = this.#parts.vo.roster
    for (const entry of entries.slice(-added.length))
      if (added.includes(entry.statement)) request.caused(rosterRecordOf(entry, view))
  }

  #authenticate(proof: string, from: PeerId): AuditReader {
    const { vo, network } = this.#parts
    const signed = parseSignedStatement(decode(Buffer.from(proof, 'base64'), { bytesMax: PROOF_BYTES_MAX }))
    const { id } = vo.trust.check(signed, AUDIT_ACTION, { fresh: false })
    const aheadMs = signed.statement.atMs - network.runtime.wallMs
    if (aheadMs > STATEMENT_AHEAD_MS_MAX || aheadMs < -STATEMENT_AGE_MS_MAX)
      throw new RoostError('STATEMENT_STALE', 'the signed request has expired or is dated in the future')
    // Every node that is asked sees the proof, and must not be able to use it.
    if (proofBody(signed.statement.body, 'body').node !== from)
      throw new RoostError('DENIED', 'the request for audit records was signed for another node')
    return { member: id, isAdmin: vo.roster.view.roleOf(id) === 'admin' }
  }

  #present({ member, node, from = node, object, detail, args, ...rest }: AuditEntry): AuditReport['records'][number] {
    return {
      ...rest,
      ...(member && { member: this.#named(member) }),
      ...(from && { from: this.#named(from) }),
      ...(node && { node: this.#named(node) }),
      ...(object && { object: this.#withNames(object) }),
      ...(detail && { detail: this.#withNames(detail) }),
      ...(args && { args: [...args] }),
    }
  }

  #coverage(isOwn: boolean, unanswered: readonly UnansweredNode[]): Omit<AuditReport, 'records'> {
    return {
      scope: isOwn ? 'own' : 'all',
      isComplete: unanswered.length === 0,
      unanswered: unanswered.map(({ id, reason }) => ({ ...this.#named(id), reason: this.#withNames(reason) })),
    }
  }

  /** Lists the nodes to search. Those that discovery does not list are tried, since this node may have just started. */
  async #allNodes(): Promise<AskedNode[]> {
    const { grid, vo } = this.#parts
    const { nodes, forgotten } = await grid.census()
    this.#names = new Map(nodes.map(({ id, name }) => [id, name]))
    const current = nodes.filter(({ id }) => ['active', 'unknown'].includes(vo.roster.view.standingOf('node', id)))
    return [
      ...current.map(({ id, state }) => ({ id, state: state === 'left' ? ('dead' as const) : state })),
      ...forgotten.map(({ id }) => ({ id })),
    ]
  }

  /** Finds a node by name or id, even if it is long gone. */
  async #resolveNode(text: string): Promise<PeerId> {
    const ids = new Set([...this.#parts.vo.roster.view.nodes.keys(), ...(await this.#allNodes()).map(({ id }) => id)])
    return resolveNode(
      text,
      Array.from(ids, (id) => this.#named(id)),
    ).id
  }

  #named(id: PeerId): Member {
    const { vo, nodes } = this.#parts
    // Looking up a node of another cell would make the daemon monitor it.
    const current = nodes.hasSeveralCells?.() ? this.#names.get(id) : nodes.get(id)?.name
    return { id, name: current ?? vo.roster.view.nodes.get(id)?.name ?? vo.members.get(id)?.name ?? id }
  }

  #withNames(text: string): string {
    return text.replace(/(?<![\w/])12D3KooW\w{44}/g, (id) => this.#named(id).name)
  }

  #warn(error: unknown): void {
    const { nowMs } = this.#parts.network.runtime
    if (nowMs - this.#warnedAtMs < WARNING_GAP_MS) return
    this.#warnedAtMs = nowMs
    this.#parts.log.warn({ error }, 'failed to write the audit log; will retry')
  }
}
