import {
  RoostError,
  shape,
  STATEMENT_AGE_MS_MAX,
  type NodeInfo,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import { amendmentFor, READ_ACTION, readReading, readUpdate, signedNameOf } from '../actions/index.ts'
import { FIND_MS, jobIdOf, submittedIdOf } from '../base/index.ts'
import { amend, hasJobPlugin, requirementOf } from '../jobspec/index.ts'
import {
  ownsJobsOf,
  readSubmission,
  sealedOf,
  unwrapKey,
  VerifiedSubmission,
  wrapKey,
  WRAPS_COUNT_MAX,
  type JobReply,
  type JobView,
  type JobRequest,
  type KeyWrap,
  type SignedBody,
} from '../model/index.ts'
import { isStopping, type CommonPorts, type JobContext, type KeyedJob, type Keyring } from '../ports/index.ts'
import { permittedNodes, type PrivateJob } from './permitted-nodes.ts'

/**
 * How many nodes get a job's key besides its log's replicas, if one of those may not. Each costs 150 bytes in the log. A
 * controller without the key can place the job only while one of them, or the submit node, is up.
 */
const FURTHER_COUNT_MAX = 16
/** How many nodes a search returns that looks for one outside this node's cell. */
const FOUND_COUNT_MAX = 1_000

const datedShape = shape.record({ statement: shape.record({ atMs: shape.integer() }) })

type Ports = Pick<CommonPorts, 'sealCipher' | 'check' | 'lastingPolicy' | 'nodes' | 'ownersOf' | 'heirOf'>
type Node = Pick<NodeInfo, 'id' | 'attributes'>

/** Decides which nodes get the key of a sealed job (model/sealed.ts), and gets it to them. It stores no key. */
export class JobKeys implements Keyring {
  readonly #context: JobContext
  readonly #ports: Ports
  /** The wraps that other nodes have made, by submission. An array needs one for each node, not for each element. */
  readonly #obtained = new WeakMap<object, Map<PeerId, KeyWrap>>()

  constructor(context: JobContext, ports: Ports) {
    this.#context = context
    this.#ports = ports
  }

  /** Wraps the key of a new job for its submit node and for the other nodes that may need it and may read the job. */
  async share(job: SignedBody, key: Uint8Array, replicas: readonly PeerId[]): Promise<KeyWrap[]> {
    const readers = await this.#readersOf({ ...readSubmission(job.body), owner: job.owner }, replicas)
    return readers.map((node) => wrapKey(job, key, node, this.#ports.sealCipher!))
  }

  async extend(job: KeyedJob, view: JobView, replicas: readonly PeerId[]): ReturnType<Keyring['extend']> {
    const missing = (await this.#readersOf(view, replicas)).filter((node) => !job.wraps.some(({ to }) => to === node))
    const added: KeyWrap[] = []
    for (const node of missing)
      try {
        added.push((await this.wrapFor(job, node))!)
      } catch (thrown) {
        // The caller tries again while the outcome is incomplete.
        if (isStopping(thrown)) throw thrown
      }
    const isComplete = added.length === missing.length
    if (added.length === 0) return { isComplete }
    const worthOf = ({ to }: KeyWrap): number =>
      to === view.controller ? 2 : Number(this.#ports.nodes.get(to)?.state === 'alive')
    const wraps = [...added, ...job.wraps].toSorted((one, other) => worthOf(other) - worthOf(one))
    return { wraps: wraps.slice(0, WRAPS_COUNT_MAX), isComplete }
  }

  async wrapFor(job: KeyedJob, node: PeerId, reading?: NonNullable<Plain>): Promise<KeyWrap | undefined> {
    if (!sealedOf(job.body)) return undefined
    const { sealCipher: cipher } = this.#ports
    const obtained = this.#obtained.get(job.statement as object) ?? new Map<PeerId, KeyWrap>()
    const known = job.wraps.find(({ to }) => to === node) ?? obtained.get(node)
    if (known) return known
    const key = cipher && unwrapKey(job, job.wraps, cipher)
    if (key) return wrapKey(job, key, node, cipher)
    const wrap = await this.#askHolders(job, node, reading)
    // What the owner has asked for must not pass for a permission to run the job.
    if (!reading) this.#obtained.set(job.statement as object, obtained.set(node, wrap))
    return wrap
  }

  /** Wraps a job's key for a node that may read the job, or through which its owner is reading it. */
  async answer({ statement, update, wrap, node, reading }: JobRequest & { type: 'wrap-key' }): Promise<JobReply> {
    const { check, sealCipher: cipher } = this.#ports
    const job = VerifiedSubmission.verify(statement, check)
    const key = cipher && sealedOf(job.body) && unwrapKey(job, [wrap], cipher)
    if (!key) return { type: 'refused', reason: "it cannot read the job's key" }
    const isAllowed =
      (reading !== undefined && this.#isOwnersReading(job, reading, node)) ||
      (await this.mayRead(this.#subjectOf(job, update), node))
    if (!isAllowed) return { type: 'refused', reason: `${this.#context.nameOf(node)} may not read the job` }
    return { type: 'wrapped', wrap: wrapKey(job, key, node, cipher) }
  }

  /** Returns whether a node may read a job. This node may know nothing of it yet, or have old attributes. */
  async mayRead(job: PrivateJob, node: PeerId): Promise<boolean> {
    if ((await this.#permitted(job, [this.#nodeOf(node)])).length > 0) return true
    const query = { where: requirementOf(job.description), count: FOUND_COUNT_MAX }
    const { candidates } = await this.#ports.nodes.find(query, { timeoutMs: FIND_MS })
    const found = candidates.filter(({ id }) => id === node)
    return (await this.#permitted(job, found)).length > 0
  }

  /** Asks the nodes that have the key one by one, first those that are up. */
  async #askHolders(job: KeyedJob, node: PeerId, reading: NonNullable<Plain> | undefined): Promise<KeyWrap> {
    const { nameOf } = this.#context
    const { statement, update } = job
    const holders = new Map(job.wraps.flatMap((wrap) => [[wrap.by, wrap] as const, [wrap.to, wrap] as const]))
    const stateOf = (id: PeerId): string => this.#ports.nodes.get(id)?.state ?? 'unknown'
    const failures: string[] = []
    for (const state of ['alive', 'suspect', 'unknown'])
      for (const [holder, wrap] of [...holders].filter(([id]) => stateOf(id) === state)) {
        const request = { statement, wrap, node, ...(update && { update }), ...(reading && { reading }) }
        const reply = await this.#context.ask(holder, { type: 'wrap-key', ...request }).catch((thrown: unknown) => {
          if (isStopping(thrown)) throw thrown
          // The error below names the node among those to start.
          return undefined
        })
        if (reply?.type === 'wrapped' && reply.wrap.to === node) return reply.wrap
        if (reply?.type === 'refused') failures.push(`${nameOf(holder)} says that ${reply.reason}`)
      }
    const names = [...holders.keys()].slice(0, 3).map(nameOf).join(' or ')
    const cause = failures[0] ?? `no machine that has it answers; start ${names || 'its submit node'}`
    throw new RoostError('JOB_SEALED', `${nameOf(node)} lacks the key to the job's command: ${cause}`)
  }

  async #readersOf(job: PrivateJob, replicas: readonly PeerId[]): Promise<PeerId[]> {
    const wanted = [...new Set([job.controller, ...replicas])].map((id) => this.#nodeOf(id))
    const readers = await this.#permitted(job, wanted)
    if (readers.length < wanted.length) readers.push(...(await this.#furtherReaders(job, wanted)))
    return readers.map(({ id }) => id)
  }

  /** Prefers the nodes that are up, and looks at no more nodes than it must, since their policies may take time. */
  async #furtherReaders(job: PrivateJob, except: readonly Node[]): Promise<Node[]> {
    const others = (this.#ports.nodes.list?.() ?? [])
      .filter(({ id, attributes }) => hasJobPlugin(attributes) && !except.some((node) => node.id === id))
      .toSorted((one, other) => Number(other.state === 'alive') - Number(one.state === 'alive'))
    const readers: Node[] = []
    for (let from = 0; from < others.length && readers.length < FURTHER_COUNT_MAX; from += FURTHER_COUNT_MAX)
      readers.push(...(await this.#permitted(job, others.slice(from, from + FURTHER_COUNT_MAX))))
    return readers.slice(0, FURTHER_COUNT_MAX)
  }

  #subjectOf({ owner, statement, submission }: VerifiedSubmission, update: NonNullable<Plain> | undefined): PrivateJob {
    if (update === undefined) return { ...submission, owner }
    const checked = this.#ports.check(update, signedNameOf('update'), { fresh: false })
    // An update can name one element of the array.
    const { jobId } = readUpdate(checked.body)
    if (submittedIdOf(jobId) !== jobIdOf(statement, this.#context.runtime.crypto))
      throw new RoostError('DENIED', 'the update is for another job')
    return { ...submission, owner, description: amend(submission.description, amendmentFor(checked, { jobId, owner })) }
  }

  #isOwnersReading({ owner, statement }: VerifiedSubmission, reading: NonNullable<Plain>, node: PeerId): boolean {
    const { crypto, wallMs } = this.#context.runtime
    const checked = this.#ports.check(reading, READ_ACTION, { fresh: false })
    const { jobId, via } = readReading(checked.body)
    const isRecent = wallMs - datedShape(reading, 'reading').statement.atMs <= STATEMENT_AGE_MS_MAX
    return isRecent && via === node && jobId === jobIdOf(statement, crypto) && ownsJobsOf(checked, owner)
  }

  /** An unknown node has no attributes, and would match a job that asks for none. It counts as one that runs no jobs. */
  #nodeOf(id: PeerId): Node {
    return { id, attributes: this.#ports.nodes.get(id)?.attributes ?? { JobCores: 0 } }
  }

  #permitted(job: PrivateJob, nodes: readonly Node[]): Promise<Node[]> {
    return permittedNodes(job, nodes, { ...this.#ports, runtime: this.#context.runtime })
  }
}
