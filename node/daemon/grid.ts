import { isEnrolmentRequest, RosterMigration } from '../../migrations/roster/index.ts'
import type { PeerId, Plain, Runtime } from '../../overlay/index.ts'
import { asRoostError, parseTicket, RoostError } from '../../overlay/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import { parseLabel } from '../config/index.ts'
import type { DataDirectory } from '../data/index.ts'
import type { IdentityGuard } from '../identity/index.ts'
import { openUser, rawPrivateKey, type Key } from '../keys/index.ts'
import { createNetwork, type Admission, type Network, type NetworkOptions } from '../net/index.ts'
import { createVo, isLoginRequest, joinWithTicket, loadVo, type Vo, type VoDependencies } from '../vo/index.ts'
import type { DaemonOptions } from './options.ts'
import { AddressBook, RosterLink } from './membership/index.ts'
import { mergeLabelChanges } from './self-description.ts'
import { NodeStateStore } from './state-store.ts'
import type { Trial } from './trial.ts'

/** The credentials and network of a node that is a grid member. */
export interface JoinedGrid {
  readonly vo: Vo
  readonly network: Network
  readonly link: RosterLink
  readonly migration: RosterMigration
  readonly addressBook: AddressBook
  /** Seed nodes for discovery: the inviting node, and those in the address book. */
  readonly contacts: readonly { readonly peer: PeerId; readonly addresses: readonly string[] }[]
}

/**
 * Redeems the ticket if there is one, and otherwise loads the data directory's grid or creates a new one. Redeeming
 * needs the network, so the network may start before the node has credentials. Throws the errors of `createVo`,
 * `loadVo`, `joinWithTicket` and `createNetwork`, and leaves nothing running in that case.
 */
export async function enterGrid(
  options: DaemonOptions,
  parts: {
    data: DataDirectory
    nodeKey: Key
    identity: IdentityGuard
    trial: Pick<Trial, 'isOn' | 'passed'>
    runtime: Runtime
    log: Log
    peerName: (peer: PeerId) => string
    onRefused: (action: string, peer: PeerId, error: unknown) => void
  },
): Promise<JoinedGrid> {
  const { data, nodeKey, runtime, log, peerName, trial } = parts
  const linked = Promise.withResolvers<RosterLink>()
  const dependencies: VoDependencies = {
    data,
    nodeKey,
    nodeName: options.name,
    user: await openUser(options.userDir),
  }
  let vo = options.ticket === undefined ? await loadOrCreate(dependencies, options) : undefined
  let migration = vo && (await RosterMigration.open(vo, dependencies, log))
  const entered = (): Vo => {
    if (vo === undefined) throw new RoostError('NOT_ADMITTED', 'this node has not joined a grid yet')
    return vo
  }
  const serving = (): Vo['admission'] => {
    if (trial.isOn) throw new RoostError('BUSY', 'this node is being upgraded')
    return entered().admission
  }
  const refuse =
    (action: string, peer: PeerId) =>
    (error: unknown): never => {
      parts.onRefused(action, peer, error)
      throw error
    }
  const admission: Admission = {
    present: () => vo?.admission.present(),
    check: async (peer, presented, pull) => {
      entered()
      await trial.passed
      migration?.noteCaller(peer, presented)
      return (await linked.promise).check(peer, presented, pull).catch(refuse('node.connect', peer))
    },
    catchUp: (peer, pull) => entered().admission.catchUp(peer, pull),
    onFailed: (error) => void linked.promise.then((link) => link.noteRefusal(error)),
    answerPull: (peer, request) => serving().answerPull(peer, request),
    join: (peer, request) => {
      const reply =
        migration && isEnrolmentRequest(request) ? migration.answer(peer, request) : serving().join(peer, request)
      return reply.catch(refuse(isLoginRequest(request) ? 'vo.login' : 'vo.join', peer))
    },
  }
  const listenOn = (port: number): Promise<Network> =>
    createNetwork(
      {
        privateKey: rawPrivateKey(nodeKey),
        listen: options.listen.map((address) => multiaddrOf(address, port)),
        announce: options.announce ?? [],
        trusted: [...(vo?.contact.addresses ?? addressesIn(options.ticket!)), ...(options.connect ?? [])],
        store: data.db,
        proxy: proxyOf(process.env),
        connections: { countMax: options.idleConnections },
        isClient: options.isClient === true,
      },
      { admission: parts.identity.around(admission), runtime, vo: () => entered().fingerprint, log, peerName },
    )
  const addressBook = await AddressBook.open(data, log)
  if (vo) await parts.identity.checkBeforeStart(vo, contactsOf(vo, addressBook), proxyOf(process.env))
  // If any port will do, prefer the one that other nodes already know.
  const preferred = options.port || addressBook.port
  const network = await listenOn(preferred).catch((error: unknown) => {
    if (preferred === options.port || asRoostError(error).code !== 'PORT_TAKEN') throw error
    return listenOn(0)
  })
  try {
    vo ??= await redeem(dependencies, options, network, (texts) => saveLabels(new NodeStateStore(data, log), texts))
    migration ??= await RosterMigration.open(vo, dependencies, log)
  } catch (error) {
    await network.stop()
    throw error
  }
  const link = new RosterLink({ vo, network, log, hasJustJoined: options.ticket !== undefined })
  await parts.identity.attach(network, {
    grid: vo.fingerprint,
    user: dependencies.user!.id,
    hasJoined: options.ticket !== undefined,
  })
  linked.resolve(link)
  if (options.ticket !== undefined && isJoinIncomplete(vo)) {
    // The roster did not fit into the join reply. Admission fetches the rest.
    network.know(vo.contact.peer, [...(options.connect ?? []), ...vo.contact.addresses])
    await network
      .connect(vo.contact.peer)
      .catch((error: unknown) => log.warn({ error }, 'failed to fetch the roster; will retry'))
  }
  const deputies = options.ticket === undefined ? undefined : (parseTicket(options.ticket).deputies ?? [])
  addressBook.enter(vo.fingerprint, options.port === 0 ? (network.peerPort.endpoints()[0]?.port ?? 0) : 0, deputies)
  return { vo, network, link, migration, addressBook, contacts: contactsOf(vo, addressBook) }
}

/** Returns whether the roster lacks the admission of this node or its user. */
function isJoinIncomplete({ roster: { view }, certificates, member }: Vo): boolean {
  return !view.nodes.has(certificates.node.id) || (member !== undefined && !view.members.has(member.id))
}

function addressesIn(ticket: string): string[] {
  const { addresses, deputies = [] } = parseTicket(ticket)
  return [...addresses, ...deputies.flatMap((deputy) => deputy.addresses)]
}

function contactsOf({ contact, roster }: Vo, { contacts }: AddressBook): JoinedGrid['contacts'] {
  const others = contacts.filter(({ peer }) => roster.view.standingOf('node', peer) !== 'revoked')
  return others.some(({ peer }) => peer === contact.peer) ? others : [contact, ...others]
}

async function loadOrCreate(dependencies: VoDependencies, options: DaemonOptions): Promise<Vo> {
  const loaded = await loadVo(dependencies)
  if (loaded === undefined) return createVo(dependencies, { name: options.gridName, userName: options.userName })
  if (options.gridName !== undefined && options.gridName !== loaded.name)
    throw new RoostError('ALREADY_JOINED', `this machine is already a member of grid ${loaded.name}`)
  return loaded
}

function redeem(
  dependencies: VoDependencies,
  options: DaemonOptions,
  network: Network,
  onLabels: (labels: readonly string[]) => Promise<void>,
): Promise<Vo> {
  return joinWithTicket(dependencies, {
    ticket: options.ticket!,
    userName: options.userName,
    onLabels,
    request: async (addresses, request: Plain) => {
      // The ticket's peer id still applies, so its secret goes to no other node that answers at such an address.
      const peer = addresses[0]?.split('/p2p/').at(-1)
      const forwarded = peer ? (options.connect ?? []).map((address) => `${address}/p2p/${peer}`) : []
      return (await network.requestJoin([...forwarded, ...addresses], request)).reply
    },
  })
}

/** Stores a ticket's labels as if they had been set at run time. */
async function saveLabels(store: NodeStateStore, texts: readonly string[]): Promise<void> {
  if (texts.length === 0) return
  const set = Object.fromEntries(texts.map((text) => parseLabel(text)).map(({ name, value }) => [name, value]))
  await store.saveLabels(mergeLabelChanges(await store.labels(), { set, removed: [] }))
}

function multiaddrOf(address: string, port: number): string {
  return `/${address.includes(':') ? 'ip6' : 'ip4'}/${address}/tcp/${port}`
}

function proxyOf(env: NodeJS.ProcessEnv): NetworkOptions['proxy'] {
  const url = env['https_proxy'] || env['HTTPS_PROXY']
  return url ? { url, exemptions: env['no_proxy'] || env['NO_PROXY'] || '' } : undefined
}
