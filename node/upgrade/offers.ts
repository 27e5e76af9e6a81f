// Spreads an admin's offer of a build, and its packages. A node shows the offer to each new connection, and to all its
// peers when it gets a later one. Nodes of different protocol versions compare offers when they meet, and then once a
// minute. Nothing here runs a package: only `roost upgrade` does, for the machine's owner.
import { statfsSync } from 'node:fs'
import { join } from 'node:path'
import { startTask } from '../../lib/common/index.ts'
import { decodeSigned, requireAdmin } from '../../lib/common/signing/index.ts'
import type { Log, SignedStatement } from '../../overlay/contract/index.ts'
import { asRoostError, PROTOCOL_VERSION, RoostError, type PeerId, type Plain } from '../../overlay/index.ts'
import type { UpgradeCheck, UpgradeReport, UpgradeSurface } from '../api/index.ts'
import { UPGRADE_DIRECTORY } from '../data/index.ts'
import type { Network } from '../net/index.ts'
import type { Vo } from '../vo/index.ts'
import { HeldOffer, parseOffer, type Offer } from './held-offer.ts'
import { compareReply, OFFER_ACTION, readReply, upgradeRequest, type OfferedPackage } from './messages.ts'
import { PackageStore } from './package-store.ts'
import { isUpgrade, type RunningBuild } from './running-build.ts'

const TASK = { name: 'upgrade offers', intervalMs: 60_000, isQuiet: true }
/** The limit on the peers of each kind that one round asks. The others hear from further nodes. */
const PEERS_COUNT_MAX = 32
/** A node downloads packages unasked only if this much of its disk stays free. */
const FREE_BYTES_MIN = 2 ** 30

export interface OffersParts {
  readonly dataDir: string
  readonly running: RunningBuild
  readonly vo: Pick<Vo, 'trust' | 'roster' | 'admission'>
  readonly network: Pick<Network, 'self' | 'runtime' | 'upgrades' | 'otherVersions' | 'connected' | 'onAdmitted'>
  /** Returns the nodes whose addresses are stored. */
  readonly contacts: () => readonly PeerId[]
  /** Returns whether the owner lends disk space for packages that this machine may never install. */
  readonly keepsCopies: () => boolean
  readonly log: Log
}

export class UpgradeOffers implements UpgradeSurface {
  readonly #parts: OffersParts
  readonly #held: HeldOffer
  readonly #store: PackageStore
  #isFetching = false
  /** The offer whose packages this node has failed to copy. It keeps trying, but nobody should wait for that. */
  #failed: Offer | undefined

  constructor(parts: OffersParts) {
    const { dataDir, vo, network, log } = parts
    const directory = join(dataDir, UPGRADE_DIRECTORY)
    this.#parts = parts
    this.#held = new HeldOffer(directory, { trust: vo.trust, wallMs: () => network.runtime.wallMs, log })
    this.#store = new PackageStore(join(directory, 'packages'))
  }

  /** Returns a function that stops it. */
  start(): () => void {
    const { network, log } = this.#parts
    network.upgrades.serve({
      accepts: (peer) => this.#isInGrid(peer),
      answer: (peer, request) => this.#answer(peer, request),
    })
    const stops = [
      network.onAdmitted((peer) => this.#held.current && void this.#compareWith([peer])),
      network.otherVersions.watch((peer) => void this.#compareWith([peer])),
      startTask({ runtime: network.runtime, log }, TASK, async () => {
        await this.#compareWith(this.#apart())
        await this.#fetchCopies()
      }).stop,
    ]
    void this.#compareWith([...this.#apart(), ...(this.#held.current ? network.connected() : [])])
    return () => stops.forEach((stop) => stop())
  }

  report(): UpgradeReport {
    const { version, commit, entry } = this.#parts.running
    const running = { version, commit, entry, protocolVersion: PROTOCOL_VERSION }
    const held = this.#held.current
    if (!held?.build) return { state: 'none', running }
    const { signed, atMs, build } = held
    const by = { id: signed.signer, name: this.#parts.vo.trust.members?.get(signed.signer)?.name ?? signed.signer }
    const packages = build.packages.map((one) => ({ ...one, isStored: this.#store.has(one) }))
    const offer = { ...build, packages, by, atMs }
    try {
      this.#held.verify(signed)
    } catch (thrown) {
      return { state: 'invalid', problem: asRoostError(thrown).message, offer, running }
    }
    return { state: isUpgrade(build, atMs, this.#parts.running) ? 'available' : 'current', offer, running }
  }

  async check(): Promise<UpgradeCheck> {
    const peers = await this.#compareWith(this.#everyone())
    const { nodes } = this.#parts.vo.roster.view
    const isAlone = ![...nodes.values()].some(({ id, isClient }) => !isClient && this.#isInGrid(id))
    return { ...this.report(), peers, isAlone }
  }

  addPackage(file: string, format: string): Promise<Pick<OfferedPackage, 'sha256' | 'bytes'>> {
    return this.#store.add(file, format)
  }

  async offer(encoded: Uint8Array): Promise<UpgradeCheck> {
    const signed = decodeSigned(encoded)
    requireAdmin(this.#parts.vo.trust, signed, OFFER_ACTION, 'fresh')
    const missing = parseOffer(signed).build?.packages.find((one) => !this.#store.has(one))
    if (missing) throw new RoostError('CONFLICT', `the package ${missing.sha256} has not been added`)
    await this.#accept(signed)
    const check = await this.check()
    if (this.#held.current?.signed === signed) return check
    throw new RoostError('CONFLICT', 'the grid has an offer with a later date', {
      hint: "see `roost upgrade --dry-run`, check this machine's clock, and repeat the command",
    })
  }

  async download(sha256: string): Promise<string> {
    const wanted = this.#packages().find((one) => one.sha256 === sha256)
    if (!wanted) throw new RoostError('CONFLICT', 'the offer has changed', { hint: 'run `roost upgrade` again' })
    if (!(await this.#store.verify(wanted))) await this.#download(wanted, this.#everyone())
    return this.#store.pathOf(wanted)
  }

  async #answer(peer: PeerId, value: unknown): Promise<Plain> {
    const request = upgradeRequest(value, 'request')
    if (request.type === 'read') {
      const wanted = this.#packages().find((one) => one.sha256 === request.sha256 && this.#store.has(one))
      if (!wanted) throw new RoostError('OBJECT_NOT_FOUND', 'it has no copy')
      return { part: await this.#store.read(wanted, request.offset) }
    }
    await this.#learn(peer, request.offer)
    const isFetching = this.#isFetching && this.#failed !== this.#held.current
    return { offer: this.#held.encoded, hasPackages: this.#hasPackages(), isFetching }
  }

  /** Exchanges offers, and describes the peers that then have the same one as this node. Never rejects. */
  async #compareWith(peers: readonly PeerId[]): Promise<UpgradeCheck['peers']> {
    const { network, vo, log } = this.#parts
    const compare = async (peer: PeerId): Promise<UpgradeCheck['peers']> => {
      // Gossip does not tell a refused node who is an admin now.
      if (!network.connected().includes(peer))
        await vo.admission.catchUp(peer, (request) => network.upgrades.pullRoster(peer, request))
      if (!this.#isInGrid(peer)) return []
      const request = { type: 'compare', offer: this.#held.encoded }
      const { offer, hasPackages, isFetching } = compareReply(await network.upgrades.ask(peer, request), 'reply')
      await this.#learn(peer, offer)
      const name = vo.roster.view.nodes.get(peer)?.name ?? peer
      const isSame = (offer && decodeSigned(offer).statement.atMs) === this.#held.current?.atMs
      return [{ name, hasOffer: isSame, hasPackages: isSame && hasPackages, isFetching: isSame && isFetching }]
    }
    const answers = [...new Set(peers)].map((peer) =>
      compare(peer).catch((error: unknown) => {
        log.debug({ peer, error }, 'failed to compare upgrade offers')
        return []
      }),
    )
    return (await Promise.all(answers)).flat()
  }

  async #learn(peer: PeerId, offer: Uint8Array | undefined): Promise<void> {
    if (!offer) return
    try {
      if (await this.#accept(decodeSigned(offer)))
        void this.#compareWith(this.#neighbours().filter((one) => one !== peer))
    } catch (error) {
      this.#parts.log.debug({ peer, error }, 'ignoring an upgrade offer')
    }
    void this.#fetchCopies([peer])
  }

  async #accept(signed: SignedStatement): Promise<boolean> {
    if (!(await this.#held.accept(signed))) return false
    const version = this.#held.current?.build?.version
    this.#parts.log.info({ version, by: signed.signer }, version ? 'a build is offered' : 'the offer is withdrawn')
    await this.#store.keepOnly(this.#packages())
    return true
  }

  /** Downloads the packages unasked, so that they outlast the admin's machine. Never rejects. */
  async #fetchCopies(first: readonly PeerId[] = []): Promise<void> {
    const { keepsCopies, dataDir, log } = this.#parts
    if (this.#isFetching || this.#hasPackages() || !keepsCopies() || this.report().state === 'invalid') return
    const offer = this.#held.current
    this.#isFetching = true
    try {
      for (let wanted = this.#nextMissing(); wanted; wanted = this.#nextMissing()) {
        const { bavail, bsize } = statfsSync(dataDir)
        if (bavail * bsize < wanted.bytes + FREE_BYTES_MIN) return
        await this.#download(wanted, [...first, ...this.#neighbours()])
      }
      // The nodes that found no copy try again when they hear from this one.
      void this.#compareWith(this.#neighbours())
    } catch (error) {
      this.#failed = offer
      log.debug({ error }, 'failed to copy the offered packages; will retry')
    } finally {
      this.#isFetching = false
    }
  }

  async #download(wanted: OfferedPackage, peers: readonly PeerId[]): Promise<void> {
    const { network, vo } = this.#parts
    const problems: string[] = []
    for (const peer of new Set(peers)) {
      try {
        return await this.#store.download(wanted, async (offset) => {
          const request = { type: 'read', sha256: wanted.sha256, offset }
          return readReply(await network.upgrades.ask(peer, request), 'reply').part
        })
      } catch (thrown) {
        const { code, message } = asRoostError(thrown)
        if (code === 'DISK_FULL') throw thrown
        problems.push(`${vo.roster.view.nodes.get(peer)?.name ?? peer}: ${message}`)
      }
    }
    const detail = problems.slice(0, 5).join('; ') || 'no other machine is known'
    throw new RoostError('PEER_UNREACHABLE', `no machine has sent the package (${detail})`, {
      hint: 'switch on a machine that has it, such as the one that offered it, and repeat the command',
    })
  }

  #packages(): readonly OfferedPackage[] {
    return this.#held.current?.build?.packages ?? []
  }

  #nextMissing(): OfferedPackage | undefined {
    return this.#packages().find((one) => !this.#store.has(one))
  }

  #hasPackages(): boolean {
    return this.#nextMissing() === undefined
  }

  #isInGrid(peer: PeerId): boolean {
    const { vo, network } = this.#parts
    const { view } = vo.roster
    return peer !== network.self && view.standingOf('node', peer) === 'active' && !view.isGone(peer)
  }

  /** Returns the peers that are up with another protocol version, those with the latest news first. */
  #apart(): PeerId[] {
    return this.#parts.network.otherVersions.list().slice(-PEERS_COUNT_MAX).toReversed()
  }

  #neighbours(): PeerId[] {
    return [...this.#parts.network.connected().slice(0, PEERS_COUNT_MAX), ...this.#apart()]
  }

  #everyone(): PeerId[] {
    return [...this.#neighbours(), ...this.#parts.contacts().filter((peer) => this.#isInGrid(peer))]
  }
}
