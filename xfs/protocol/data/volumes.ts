import {
  asRoostError,
  RoostError,
  type GroupAsker,
  type GroupState,
  type PeerId,
  type Rng,
} from '../../../overlay/index.ts'
import { CAPABILITY_MS, type Capability } from '../capability.ts'
import {
  Catalog,
  catalogReply,
  makingRequest,
  SECRET_BYTES,
  type CatalogCommand,
  type CatalogKeeper,
  type CatalogQuery,
  type CatalogReply,
  type Tuning,
} from '../catalog/index.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import { catalogUnreachable, describeDownNodes, findLeaderless, listDownNodes } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { chooseKeepers, joined, KEEPERS_COUNT } from './keepers.ts'
import { VolumeKeys } from './sealer.ts'
import type { Member } from './used-volume.ts'

/** What groups of catalogs are called. */
export const VOLUMES_KIND = 'volume'

/** How long a catalog may take to answer: an election fits in. */
const ASK_MS = 20_000
/** How long a listing waits for each catalog before it reports the volume as unreachable. */
const PROBE_MS = 8_000
/** How long a volume is looked for that this node has not heard of. */
const FIND_MS = 3_000
/** How long it is believed what a volume is called in stores, and how many copies it wants; and how long a new word of that is waited for. */
const KNOWN_MS = 10_000
/** A capability that is refused within this is refused for something that another would be too. */
const FRESH_MS = 1_000
const RENEW_MS = 1_000
/** How long a new catalog waits for the others that are to keep it; then it begins alone, and they come in later. */
const JOIN_MS_MAX = 10_000
/** Volumes whose catalogs are remembered; beyond it the one that was found first is looked up again. */
const KNOWN_COUNT_MAX = 1_000
/** The same of capabilities for one volume. */
const CAPABILITIES_COUNT_MAX = 256

export type ReplyOf<Type extends CatalogReply['type']> = Extract<CatalogReply, { readonly type: Type }>
export type VolumeInfo = ReplyOf<'volume'>

export interface VolumePolicy extends Tuning {
  readonly copiesCount: number
  readonly quorumCount: number
  readonly quotaBytes?: number | undefined
  /** Of the key that it is to be encrypted with. */
  readonly keyId?: Uint8Array | undefined
}

export interface VolumeListing {
  /** All known volumes, including the unreachable ones, sorted by name. */
  readonly volumes: string[]
  readonly unreachable: { readonly name: string; readonly reason: string }[]
  /** A volume whose catalog replicas are all on these nodes may be missing from the listing. */
  readonly downNodes: string[]
}

/** The volumes of the grid, each with a catalog that a few nodes keep. */
export class Volumes {
  readonly #host: DataHost
  readonly #known = new Map<string, Volume>()
  /** Of replicas that this node has, or had: one that is opened again is another one. */
  #catalogs: Catalog[] = []

  constructor(host: DataHost) {
    this.#host = host
  }

  /** Keeps catalogs on this node from now on: those that it has, and those that it is chosen for. */
  async keep(care: Pick<CatalogKeeper, 'health' | 'damaged' | 'tend'>): Promise<void> {
    const { groups, runtime, trust, policy } = this.#host
    const members = (volume: VolumeId): readonly PeerId[] =>
      this.of(volumeNameOf(volume)).group?.configuration.voters.map(({ peer }) => peer) ?? []
    await groups.register(VOLUMES_KIND, () => {
      const catalog = new Catalog({ runtime, vo: trust.vo, policy, members, ...care })
      this.#catalogs.push(catalog)
      return catalog
    })
  }

  /** Volumes whose catalogs this node leads, with what it has of them. */
  led(): readonly { readonly volume: Volume; readonly catalog: Catalog }[] {
    const newest = new Map(this.#catalogs.flatMap((catalog) => (catalog.volume ? [[catalog.volume.id, catalog]] : [])))
    this.#catalogs = this.#catalogs.filter((catalog) => !catalog.volume || newest.get(catalog.volume.id) === catalog)
    const led = this.#host.groups.list().filter(({ kind, role }) => kind === VOLUMES_KIND && role === 'leader')
    return [...newest.values()].flatMap((catalog) => {
      const name = volumeNameOf(catalog.volume!.id)
      return led.some((group) => group.name === name) ? [{ volume: this.of(name), catalog }] : []
    })
  }

  of(name: string): Volume {
    const known = this.#known.get(name) ?? new Volume(name, this.#host)
    this.#known.set(name, known)
    if (this.#known.size > KNOWN_COUNT_MAX) this.#known.delete(this.#known.keys().next().value!)
    return known
  }

  /** Names of those that can be found. */
  async list(): Promise<readonly string[]> {
    const names = await this.#host.groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS })
    const isThere = await Promise.all(names.map((name) => this.of(name).isThere()))
    return names.filter((_, at) => isThere[at])
  }

  /** Lists every volume that there is a trace of, with or without a leader, and checks whether its catalog answers. */
  async probeAll(): Promise<VolumeListing> {
    const found = await Promise.all([
      this.#host.groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS }),
      findLeaderless(this.#host),
    ])
    const local = [...this.localReplicas(), ...[...this.#known.values()].filter(({ wasSeen }) => wasSeen)]
    const names = [...new Set([...found.flat(), ...local.map(({ name }) => name)])].sort()
    const probes = await Promise.all(names.map(async (name) => ({ name, error: await this.of(name).probe() })))
    const existing = probes.filter(({ error }) => error?.code !== 'VOLUME_NOT_FOUND')
    return {
      volumes: existing.map(({ name }) => name),
      // CONFLICT is an answer: the volume is still being created, or its name is ambiguous.
      unreachable: existing.flatMap(({ name, error }) =>
        error && error.code !== 'CONFLICT' ? [{ name, reason: error.message }] : [],
      ),
      downNodes: listDownNodes(this.#host),
    }
  }

  /** Returns this node's catalog replicas, except those of removed volumes. */
  localReplicas(): readonly GroupState[] {
    const removed = new Set(this.#catalogs.map((catalog) => catalog.removedName))
    return this.#host.groups.list().filter(({ kind, name }) => kind === VOLUMES_KIND && !removed.has(name))
  }

  /** Throws `EEXIST` if an unreachable volume has this name. Reusing the name would make it ambiguous later. */
  async requireNotLeaderless(name: string): Promise<void> {
    if ((await findLeaderless(this.#host)).includes(name))
      throw new RoostError('EEXIST', `volume ${name} already exists but is unreachable`, {
        hint: 'choose another name; `roost fs ls` shows which nodes are down',
      })
  }

  /** `EEXIST` where there is one of this name. */
  async make(name: string, { id: by, word }: Member, policy: VolumePolicy): Promise<VolumeInfo> {
    const { runtime, log } = this.#host
    if (!word) throw new RoostError('SIGNATURE_REQUIRED', `nobody has signed for the volume ${name}`)
    const { quotaBytes, keyId, ...rest } = policy
    const found: CatalogCommand = {
      type: 'found',
      by,
      atMs: Math.floor(runtime.wallMs),
      id: `${name}-${digits(runtime.rng)}`,
      word,
      isAttested: true,
      secret: Uint8Array.from({ length: SECRET_BYTES }, () => runtime.rng.below(256)),
      ...rest,
      ...(quotaBytes !== undefined && { quotaBytes }),
      ...(keyId && { keyId }),
    }
    // Its catalog would refuse it too, and stay behind without a volume.
    this.#host.policy.authorize(makingRequest(found))
    await this.#create(name)
    const volume = this.of(name)
    await volume.tell('entry', found)
    log.info({ volume: name, keepersCount: volume.group?.configuration.voters.length }, 'a volume was made')
    return volume.info()
  }

  /** A group for its catalog, kept by as many as there are nodes for. One that a crash left without a volume is taken. */
  async #create(name: string): Promise<void> {
    const { groups } = this.#host
    try {
      await groups.create(VOLUMES_KIND, name, { members: chooseKeepers(this.#host) })
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (code === 'USAGE')
        throw new RoostError('USAGE', `${JSON.stringify(name)} is no name for a volume`, {
          hint: '1 to 24 of a-z, 0-9 and "-", with a letter or digit at both ends',
        })
      if (code !== 'CONFLICT') throw thrown
      const isMade = await this.of(name)
        .info()
        .then(
          () => true,
          (refused: unknown) => !['CONFLICT', 'VOLUME_NOT_FOUND'].includes(asRoostError(refused).code),
        )
      if (isMade) throw new RoostError('EEXIST', `there is a volume ${name} already`, { cause: thrown })
    }
    await joined(this.#host, { kind: VOLUMES_KIND, name }, JOIN_MS_MAX)
  }
}

/** One volume, as its catalog answers for it from wherever that is. */
export class Volume {
  readonly name: string
  readonly keys: VolumeKeys
  readonly #host: DataHost
  readonly #catalog: GroupAsker<CatalogCommand, CatalogReply, CatalogQuery>
  /** By right and member: one who may is no reason that another may. */
  readonly #capabilities = new Map<
    string,
    { readonly given: Promise<Capability>; readonly atMs: number; readonly wallMs: number }
  >()
  #info: VolumeInfo | undefined
  #infoMs = 0
  #renewing: Promise<VolumeInfo> | undefined
  #isFound = false
  #wasSeen = false

  constructor(name: string, host: DataHost) {
    this.name = name
    this.keys = new VolumeKeys(name, host.cipher)
    this.#host = host
    this.#catalog = host.groups.client(VOLUMES_KIND, name, catalogReply)
  }

  /** `VOLUME_NOT_FOUND`, and whatever the catalog refuses it with. */
  async ask<Type extends CatalogReply['type']>(type: Type, query: CatalogQuery): Promise<ReplyOf<Type>> {
    try {
      return expected(type, await this.#found(() => this.#catalog.read(query, { timeoutMs: ASK_MS })))
    } catch (thrown) {
      throw this.#explain(thrown)
    }
  }

  /** The same of what changes something: applied once when it resolves. */
  async tell<Type extends CatalogReply['type']>(type: Type, command: CatalogCommand): Promise<ReplyOf<Type>> {
    try {
      return expected(type, await this.#found(() => this.#catalog.execute(command, { timeoutMs: ASK_MS })))
    } catch (thrown) {
      throw this.#explain(thrown)
    }
  }

  /** Checks whether the catalog answers. Returns the error if it does not. */
  async probe(): Promise<RoostError | undefined> {
    try {
      await this.#catalog.read({ type: 'volume' }, { timeoutMs: PROBE_MS })
      this.#wasSeen = true
      return undefined
    } catch (thrown) {
      const error = asRoostError(this.#explain(thrown))
      if (error.code === 'VOLUME_NOT_FOUND') this.#wasSeen = false
      return error
    }
  }

  /** Whether this daemon has seen the volume exist, and no listing has found it removed since. */
  get wasSeen(): boolean {
    return this.#wasSeen
  }

  /** As it is now. */
  async info(): Promise<VolumeInfo> {
    const info = await this.ask('volume', { type: 'volume' })
    // One that was made anew under this name is another one.
    if (info.id !== this.#info?.id || info.epoch !== this.#info.epoch) this.#capabilities.clear()
    this.#info = info
    this.#wasSeen = true
    this.#infoMs = this.#host.runtime.nowMs
    return info
  }

  /** As it was a moment ago, or the last time that its catalog answered: what it is called in stores, and its policy. */
  async known(): Promise<VolumeInfo> {
    const before = this.#info
    if (before && this.#host.runtime.nowMs - this.#infoMs < KNOWN_MS) return before
    this.#renewing ??= this.info().finally(() => (this.#renewing = undefined))
    if (!before) return this.#renewing
    const renewed = this.#renewing.catch((thrown: unknown) => {
      if (asRoostError(thrown).code === 'VOLUME_NOT_FOUND') throw thrown
      return before
    })
    const late = this.#host.sleep(RENEW_MS).then(() => before)
    return Promise.race([renewed, late])
  }

  /** False where it was removed, or is not to be found. */
  async isThere(): Promise<boolean> {
    return this.info().then(
      () => true,
      (thrown: unknown) => asRoostError(thrown).code !== 'VOLUME_NOT_FOUND',
    )
  }

  /** Its catalog's, where this node is one of those who keep that. */
  get group(): GroupState | undefined {
    return this.#host.groups.list().find(({ kind, name }) => kind === VOLUMES_KIND && name === this.name)
  }

  /** Makes a node one of those who keep the catalog, or no longer where enough are left. */
  change(action: 'add' | 'remove', peer: PeerId, votersCountMin = KEEPERS_COUNT): Promise<void> {
    return this.#catalog.change(action, peer, { timeoutMs: ASK_MS, votersCountMin })
  }

  /** With which this node may use the volume's objects. */
  capability(right: Capability['right'], by: PeerId): Promise<Capability> {
    const { nowMs, wallMs } = this.#host.runtime
    const key = `${right} ${by}`
    const before = this.#capabilities.get(key)
    // Stores go by their clocks: all machines that slept take it for over when they wake up.
    const ageMs = before === undefined ? Infinity : Math.max(nowMs - before.atMs, wallMs - before.wallMs)
    if (before !== undefined && ageMs < CAPABILITY_MS / 2) return before.given
    const given = this.ask('permit', { type: 'permit', by, right }).then(({ capability }) => capability)
    this.#capabilities.set(key, { given, atMs: nowMs, wallMs })
    if (this.#capabilities.size > CAPABILITIES_COUNT_MAX)
      this.#capabilities.delete(this.#capabilities.keys().next().value!)
    given.catch(() => this.#capabilities.delete(key))
    return given
  }

  /** A store has refused a capability: the next one is asked for anew, unless it has just been. */
  doubtCapability(right: Capability['right'], by: PeerId): void {
    const key = `${right} ${by}`
    const { atMs = 0 } = this.#capabilities.get(key) ?? {}
    if (this.#host.runtime.nowMs - atMs > FRESH_MS) this.#capabilities.delete(key)
  }

  /** A name that nobody has heard of is looked for briefly; a catalog that is known is waited for. */
  async #found<Result>(ask: () => Promise<Result>): Promise<Result> {
    if (this.#isFound) return ask()
    try {
      await this.#catalog.read({ type: 'volume' }, { timeoutMs: FIND_MS })
    } catch (thrown) {
      const { code, data } = asRoostError(thrown)
      // Where the group is known its id goes along: then it is there, and nobody leads it now.
      if (code === 'GROUP_UNREACHABLE' && data?.['group'] === undefined) throw await this.#explainMissing(thrown)
    }
    this.#isFound = true
    return ask()
  }

  /** Adds the names of the volume and its nodes to a `GROUP_UNREACHABLE` error. Returns other errors unchanged. */
  #explain(thrown: unknown): unknown {
    const isUnreachable = thrown instanceof RoostError && thrown.code === 'GROUP_UNREACHABLE'
    return isUnreachable ? catalogUnreachable(this.#host, this, thrown) : thrown
  }

  /** Chooses the error for a volume that is not in the directory: it may be leaderless, or it may not exist. */
  async #explainMissing(cause: unknown): Promise<unknown> {
    if ((await findLeaderless(this.#host)).includes(this.name)) return cause
    const down = listDownNodes(this.#host)
    const caveat = down.length > 0 ? ` on the reachable nodes; ${describeDownNodes(down)}` : ''
    return new RoostError('VOLUME_NOT_FOUND', `volume ${this.name} not found${caveat}`, { cause })
  }
}

/** Twelve, which set a volume apart from others of its name. */
function digits(rng: Rng): string {
  return Array.from({ length: 12 }, () => rng.below(16).toString(16)).join('')
}

function expected<Type extends CatalogReply['type']>(type: Type, reply: CatalogReply): ReplyOf<Type> {
  if (reply.type === type) return reply as ReplyOf<Type>
  throw new RoostError('MESSAGE_MALFORMED', `a catalog answered ${reply.type} and not ${type}`, { certain: false })
}
