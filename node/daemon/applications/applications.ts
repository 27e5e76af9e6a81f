import type {
  Application,
  ApplicationDirectory,
  Caller,
  ConnectInUnit,
  JobCaller,
  Log,
  NodeState,
  Publication,
  SignedStatement,
  Trust,
} from '../../../overlay/contract/index.ts'
import {
  APPLICATION_TTL_MS_DEFAULT,
  Applications,
  INSTANCE_DEFAULT,
  PUBLISH_ACTION,
  UNPUBLISH_ACTION,
  RoostError,
  resolveAccessList,
  type AccessList,
  errorFromRecord,
  shape,
  applicationsWire,
  asRoostError,
  checkPublication,
  ownerOf,
  claimedOwnerOf,
  SERVICE_OWNER_ATTRIBUTE,
  type Discovery,
  type PeerId,
  type Plain,
  type PublicationFields,
  type SignedApplicationRecord,
} from '../../../overlay/index.ts'
import { encode } from '../../codec/index.ts'
import type { DataDirectory } from '../../data/index.ts'
import type { Network } from '../../net/index.ts'
import { GROUP_ATTRIBUTE, parseGroupId } from '../../replica/index.ts'
import type { Vo } from '../../vo/index.ts'
import type { Audience } from './access.ts'
import { PublicationStore, type StoredPublication, type Owner } from './publications.ts'
import { CopyVerifier } from './service-copies.ts'

/** The maximum number of publications per unit or guest. Each unit of an array has its own allowance. */
const PER_UNIT_COUNT_MAX = 16
/** The timeout for resolving a name. Replicas normally answer within milliseconds. */
const RESOLVE_MS = 5_000
/** The timeout in a grid of several cells, where a lookup may meet several nodes that have left. */
const ROUTED_RESOLVE_MS = 10_000
const KNOWN_MS = 250
/** The timeout for a removal at another node. */
const REMOVE_MS = 20_000

const removalBody = shape.record({ node: shape.peerId, name: shape.text(256) })

const NO_RECORDS = {
  answer(): never {
    throw new RoostError('DENIED', 'this machine is a client, which stores no records')
  },
}

export interface ApplicationParts {
  readonly isClient?: boolean
  readonly data: DataDirectory
  readonly network: Network
  readonly discovery: Discovery
  readonly trust: Trust
  readonly members: Vo['members']
  readonly log: Log
}

/**
 * The daemon's view of the application directory. A publication belongs to the caller that made it, and is written to
 * disk before it is acknowledged, so that it survives a restart. After a restart, a unit's publications resume when its
 * socket reopens. Those of units that ended in the meantime are withdrawn.
 */
export class DaemonApplications {
  readonly copies = new CopyVerifier()
  readonly #parts: ApplicationParts
  readonly #directory: Applications
  readonly #store: PublicationStore
  readonly #publications = new Map<string, StoredPublication>()
  /** The running units, each with its job's owner, and the way into its network if it has one of its own. */
  readonly #units = new Map<string, RunningUnit>()
  #known: HomeCell = { atMs: -Infinity, live: [], gone: new Set() }
  /** Publications of units that were running at the last shutdown and have not been adopted yet. */
  #unadopted: StoredPublication[] = []

  private constructor(parts: ApplicationParts) {
    this.#parts = parts
    const { network, discovery, trust, data, log } = parts
    this.#store = new PublicationStore(data, log)
    this.#directory = new Applications(
      {
        vo: trust.vo,
        providers: network.providers,
        closest: (key, count) =>
          network.closest(key, {
            count,
            known: this.#homeCell().live,
            isPartial: discovery.hasSeveralCells?.(),
            // `discovery.get` would start tracking every node that a lookup returns.
            except: (peer) => this.#homeCell().gone.has(peer),
          }),
        isGone: (peer) => isGone(discovery.get(peer)?.state),
        checkMember: (statement) => trust.check(statement, PUBLISH_ACTION, { fresh: false }),
        onRefused: (peer, reason) => network.penalize(peer, { protocol: 'applications', reason }),
      },
      network.runtime,
    )
    this.#directory.start(network.serve(applicationsWire, parts.isClient ? NO_RECORDS : this.#directory))
  }

  /** Starts serving the directory and resumes the publications of the previous run. */
  static async start(parts: ApplicationParts): Promise<DaemonApplications> {
    const applications = new DaemonApplications(parts)
    for (const stored of await applications.#store.list())
      if (stored.owner.type !== 'unit') applications.#resume(stored)
      else applications.#unadopted.push(stored)
    return applications
  }

  stop(): void {
    this.#directory.stop()
  }

  metrics(): Readonly<Record<string, number>> {
    return {
      application_records_count: this.#directory.heldCount,
      publications_count: this.#directory.published().length,
    }
  }

  /** Returns the records that this node currently publishes. */
  published(): readonly SignedApplicationRecord[] {
    return this.#directory.published()
  }

  /** Returns the records of live publishers of `name`, optionally for one owner only. */
  resolve(
    name: string,
    { timeoutMs, ...options }: Parameters<ApplicationDirectory['resolve']>[1] = {},
  ): Promise<readonly SignedApplicationRecord[]> {
    const usualMs = this.#parts.discovery.hasSeveralCells?.() ? ROUTED_RESOLVE_MS : RESOLVE_MS
    return this.#directory.resolve(name, { timeoutMs: timeoutMs ?? usualMs, ...options })
  }

  /** Resolves a name like `resolve`, but counts the proven copies of a service as its member's. */
  async resolveWithCopies(
    name: string,
    { owner, ...options }: Parameters<ApplicationDirectory['resolve']>[1] = {},
  ): Promise<readonly SignedApplicationRecord[]> {
    if (owner === undefined) return this.copies.attribute(await this.resolve(name, options))
    const mayBeMember = owner.startsWith('12D3')
    const [own, all] = await Promise.all([
      this.resolve(name, { ...options, owner }),
      mayBeMember ? this.resolve(name, options) : [],
    ])
    const copies = await this.copies.attribute(all.filter((signed) => claimedOwnerOf(signed) === owner))
    return [...own, ...copies.filter(({ record }) => record.member === owner)]
  }

  /**
   * Returns the directory as seen by `owner`, who can read all records but change only its own. The node's user can
   * change all of them.
   */
  of(owner: Owner): ApplicationDirectory {
    return {
      publish: (publication) => this.#publish(publication, owner),
      remove: (name, options) => this.#remove(name, options?.instance, owner),
      resolve: async (name, options) => {
        const resolving = owner.type === 'plugin' ? this.resolve(name, options) : this.resolveWithCopies(name, options)
        return (await resolving).map(applicationOf)
      },
      find: async (where, options) => {
        const { records, isComplete } = await this.#directory.find(where, options)
        return { applications: (await this.copies.attribute(records)).map(applicationOf), isComplete }
      },
    }
  }

  /**
   * Returns the directory as seen by an API caller. Units and guests act for themselves, and any other caller for the node's user.
   */
  for(caller: Caller): ApplicationDirectory {
    if (caller.via === 'guest') return this.of({ type: 'guest', member: caller.member?.id ?? '' })
    return this.of(
      caller.job === undefined ? { type: 'node' } : { type: 'unit', unit: caller.job.unit, job: caller.job.id },
    )
  }

  /** Returns how to reach a record's endpoints, or undefined if they are in the host's network. */
  connectorOf(record: SignedApplicationRecord['record']): ConnectInUnit | undefined {
    return this.#unitOf(record)?.connect
  }

  /** Returns who may connect to a record that this node publishes. */
  audienceOf(record: SignedApplicationRecord['record']): Audience {
    const stored = this.#publications.get(keyOf(record))
    if (!stored) throw new RoostError('APPLICATION_NOT_FOUND', `this node no longer publishes ${record.name}`)
    const owner = record.member ?? this.#unitOf(record)?.member
    return { name: record.name, owner, allow: stored.allow ?? [], isCopy: isCopy(stored) }
  }

  #unitOf(record: SignedApplicationRecord['record']): RunningUnit | undefined {
    if (record.job === undefined) return undefined
    const owner = this.#publications.get(keyOf(record))?.owner
    if (owner?.type === 'unit' && this.#units.has(owner.unit)) return this.#units.get(owner.unit)
    throw new RoostError('APPLICATION_NOT_FOUND', `the unit that published ${record.name} has ended`)
  }

  /** Registers a running unit, and resumes its publications if it survived a daemon restart. */
  adopt({ unit, owner: member }: JobCaller, connect?: ConnectInUnit): void {
    this.#units.set(unit, { member, connect })
    const isOfUnit = ({ owner }: StoredPublication): boolean => owner.type === 'unit' && owner.unit === unit
    for (const stored of this.#unadopted.filter(isOfUnit)) this.#resume(stored)
    this.#unadopted = this.#unadopted.filter((stored) => !isOfUnit(stored))
  }

  /** Withdraws the publications of units that were not adopted. Call it after all surviving units have been adopted. */
  async withdrawOrphans(): Promise<void> {
    for (const stored of this.#unadopted.splice(0))
      await this.#withdraw(stored).catch((error: unknown) => {
        this.#parts.log.warn({ application: stored.fields.name, error }, 'failed to withdraw a stale publication')
      })
  }

  /** Removes what the signer has published under a name at some node, forwarding a local caller's request there. */
  async removeSigned(signed: SignedStatement, caller: Caller): Promise<void> {
    const { trust, network } = this.#parts
    const member = trust.check(signed, UNPUBLISH_ACTION, { fresh: true })
    const { node, name } = removalBody(signed.statement.body, 'body')
    if (node !== network.self) {
      if (caller.via === 'peer') throw new RoostError('DENIED', 'the request was signed for another node')
      const body = encode(signed as unknown as Plain) as Uint8Array<ArrayBuffer>
      const response = await network.peerFetch(node)('http://roost/applications/removals', {
        method: 'POST',
        body,
        signal: AbortSignal.timeout(REMOVE_MS),
      })
      const { error } = (await response.json()) as { readonly error?: unknown }
      if (!response.ok) throw errorFromRecord(error)
      return
    }
    const own = [...this.#publications.values()].filter(
      ({ fields, statement }) => fields.name === name && statement?.signer === member.id,
    )
    if (own.length === 0)
      throw new RoostError('APPLICATION_NOT_FOUND', `${member.name} does not publish ${name} on that node`)
    await Promise.all(own.map((stored) => this.#withdraw(stored)))
  }

  /** Withdraws all of an owner's publications. */
  async end(owner: Owner): Promise<void> {
    if (owner.type === 'unit') this.#units.delete(owner.unit)
    const own = [...this.#publications.values()].filter((stored) => isSame(stored.owner, owner))
    await Promise.all(own.map((stored) => this.#withdraw(stored)))
  }

  /** Returns the nodes of the home cell. They are cached briefly, because 16 shards may request them every second. */
  #homeCell(): HomeCell {
    const { discovery, network } = this.#parts
    const { nowMs } = network.runtime
    if (nowMs - this.#known.atMs < KNOWN_MS) return this.#known
    const nodes = discovery.list()
    const gone = new Set(nodes.flatMap(({ id, state }) => (isGone(state) ? id : [])))
    return (this.#known = { atMs: nowMs, live: nodes.flatMap(({ id }) => (gone.has(id) ? [] : id)), gone })
  }

  async #publish(publication: Publication, owner: Owner): Promise<Application> {
    const { statement } = publication
    if (owner.type === 'guest' && statement?.signer !== owner.member)
      throw new RoostError('SIGNATURE_REQUIRED', 'a guest must sign what they publish')
    const fields = checkPublication({
      name: publication.name,
      instance: publication.instance ?? instanceOf(owner),
      endpoints: publication.endpoints,
      attributes: publication.attributes ?? {},
      ttlMs: publication.ttlMs ?? APPLICATION_TTL_MS_DEFAULT,
    })
    // Clients would take such a record for a second group, and could no longer open the volume or job log of that name.
    if (owner.type !== 'plugin' && parseGroupId(String(fields.attributes[GROUP_ATTRIBUTE])))
      throw new RoostError('DENIED', `cannot publish ${fields.name}: its ${GROUP_ATTRIBUTE} names a replica group`, {
        hint: 'give the attribute another name',
      })
    const names = publication.allow ?? []
    // A service's list was resolved at its submission, and a group on it may be empty by now.
    const allow = isCopy({ owner, fields }) ? names : await this.#resolveNames(names)
    const shared = allow.length > 0 && { allow }
    this.#requireOwn(fields, owner)
    const stored: StoredPublication = { fields, owner, ...(statement !== undefined && { statement }), ...shared }
    const replaced = this.#publications.get(keyOf(fields))
    try {
      return { ...applicationOf(await this.#announce(stored)), ...shared }
    } catch (thrown) {
      // A record that no replica has accepted yet is retried. Any other error restores the previous publication.
      if (asRoostError(thrown).code !== 'RECORD_REFUSED') this.#rollBack(stored, replaced)
      throw thrown
    } finally {
      await this.#persist(stored)
    }
  }

  #resolveNames(names: readonly string[]): Promise<AccessList> {
    const { members } = this.#parts
    const groups = names.length === 0 ? [] : members.list().flatMap((member) => member.groups)
    return resolveAccessList(names, groups, (name) => members.resolveCurrent(name).id)
  }

  async #remove(name: string, instance: string | undefined, owner: Owner): Promise<void> {
    const named = [...this.#publications.values()].filter(
      ({ fields }) => fields.name === name && (instance === undefined || fields.instance === instance),
    )
    if (named.length === 0)
      throw new RoostError('APPLICATION_NOT_FOUND', `this node does not publish ${name}`, {
        hint: 'use `roost app find` to see which node publishes it, and name it with --node',
      })
    const own = named.filter((stored) => owner.type === 'node' || isSame(stored.owner, owner))
    if (owner.type === 'node' && own.some(isCopy))
      throw new RoostError('CONFLICT', `cannot remove ${name}: a job keeps it running as a service`, {
        hint: 'end the job with `roost cancel JOB`; `roost ps` lists it',
      })
    if (own.length === 0) throw new RoostError('DENIED', `cannot remove ${name}: it belongs to another owner`)
    await Promise.all(own.map((stored) => this.#withdraw(stored)))
  }

  #requireOwn(fields: PublicationFields, owner: Owner): void {
    const known = this.#publications.get(keyOf(fields))
    if (known !== undefined && owner.type !== 'node' && !isSame(known.owner, owner))
      throw new RoostError('CONFLICT', `another owner already publishes ${fields.name} on this node`, {
        hint: 'choose a different name or instance',
      })
    if (known !== undefined || owner.type === 'node' || owner.type === 'plugin') return
    const ofUnit = [...this.#publications.values()].filter((stored) => isSame(stored.owner, owner))
    if (ofUnit.length >= PER_UNIT_COUNT_MAX)
      throw new RoostError('BUSY', `a ${owner.type} can publish at most ${PER_UNIT_COUNT_MAX} applications`)
  }

  async #announce(stored: StoredPublication): Promise<SignedApplicationRecord> {
    const { fields, owner, statement } = stored
    this.#publications.set(keyOf(fields), stored)
    return await this.#directory.publish(fields, {
      ...(owner.type === 'unit' && { job: owner.job }),
      ...(statement !== undefined && { statement }),
    })
  }

  #resume(stored: StoredPublication): void {
    const { statement, ...unsigned } = stored
    const { fields, owner } = stored
    this.#announce(stored).catch((error: unknown) => {
      this.#parts.log.warn({ application: fields.name, error }, 'failed to resume a publication on the first attempt')
      // The directory keeps retrying a record that no replica has accepted.
      if (asRoostError(error).code === 'RECORD_REFUSED') return
      this.#publications.delete(keyOf(fields))
      // The member's certificate may have expired, so publish under the node's identity alone.
      if (statement !== undefined && owner.type !== 'guest') this.#resume(unsigned)
    })
  }

  /** Persists a publication that is still active. Plugins and services publish again by themselves. */
  async #persist(stored: StoredPublication): Promise<void> {
    const isPublished = this.#publications.get(keyOf(stored.fields)) === stored
    if (isPublished && stored.owner.type !== 'plugin' && !isCopy(stored)) await this.#store.put(stored)
  }

  #rollBack({ fields }: StoredPublication, replaced: StoredPublication | undefined): void {
    if (replaced === undefined) this.#publications.delete(keyOf(fields))
    else this.#publications.set(keyOf(fields), replaced)
  }

  async #withdraw({ fields, owner, statement }: StoredPublication): Promise<void> {
    this.#publications.delete(keyOf(fields))
    await this.#store.delete(fields)
    await this.#directory.withdraw({
      ...fields,
      ...(owner.type === 'unit' && { job: owner.job }),
      ...(statement !== undefined && { member: statement.signer }),
    })
  }
}

function isGone(state: NodeState | undefined): boolean {
  return state === 'dead' || state === 'left'
}

export function applicationOf({ record }: SignedApplicationRecord): Application {
  const { vo: _, sequence: __, ...application } = record
  return { ...application, owner: ownerOf(record) }
}

function isCopy({ owner, fields }: StoredPublication): boolean {
  return owner.type === 'unit' && SERVICE_OWNER_ATTRIBUTE in fields.attributes
}

function instanceOf(owner: Owner): string {
  return owner.type === 'unit' ? owner.unit : INSTANCE_DEFAULT
}

function isSame(left: Owner, right: Owner): boolean {
  if (left.type === 'unit') return right.type === 'unit' && left.unit === right.unit
  if (left.type === 'guest') return right.type === 'guest' && left.member === right.member
  if (left.type === 'plugin') return right.type === 'plugin' && left.plugin === right.plugin
  return right.type === 'node'
}

function keyOf({ name, instance }: Pick<PublicationFields, 'name' | 'instance'>): string {
  return `${name} ${instance}`
}

interface RunningUnit {
  readonly member: string | undefined
  readonly connect: ConnectInUnit | undefined
}

interface HomeCell {
  readonly atMs: number
  readonly live: readonly PeerId[]
  readonly gone: ReadonlySet<PeerId>
}
