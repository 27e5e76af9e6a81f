import { setTimeout as sleep } from 'node:timers/promises'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { mayUseForwardedPort } from '../../../lib/http/index.ts'
import type { Log, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  ANY_OWNER,
  guestBodyShape,
  RoostError,
  asRoostError,
  isPolicyDenial,
  ownerOf,
  ambiguousOwnerError,
  shuffle,
  tunnelTargets,
  claimedOwnerOf,
  type Plain,
  type SignedApplicationRecord,
  type TunnelTarget,
} from '../../../overlay/index.ts'
import { joinStreams, type Network } from '../../net/index.ts'
import type { OpenTunnel, TunnelEvent } from '../../api/index.ts'
import type { ApplicationPolicy } from '../../policy/index.ts'
import { isPrivate } from './access.ts'
import { connectToEndpoint, type Endpoints } from './tunnel-end.ts'

/** The maximum number of forwarded local ports. */
const LISTENERS_COUNT_MAX = 64
/** The maximum number of ports that accept one connection each. A Python executor has one for each worker. */
const SINGLE_USE_COUNT_MAX = 1_024
/** The maximum number of connections per local port. Further ones are closed immediately. */
const CONNECTIONS_COUNT_MAX = 256
/** How long a new connection may search for a working endpoint. */
const CONNECT_MS_MAX = 15_000
/** How long a resolved name is cached, so that a burst of connections needs one lookup. */
const RESOLVED_MS = 1_000
/** How long a failed endpoint is tried last. */
const AVOIDED_MS = 10_000
/** How long a copy of a service may take to accept before the next one is tried too. A sleeping machine never refuses. */
const HEDGE_MS = 1_000
/** How often a connection looks again for a service that has no healthy copy. */
const RETRY_MS = 250
/** How long publishers have to say whether the caller may connect, and how many of each owner's are asked. */
const PROBE_MS = 3_000
const PROBES_COUNT_MAX = 32

export interface TunnelParts extends Pick<Endpoints, 'connectorOf' | 'requireAllowed'> {
  readonly network: Network
  readonly log: Log
  readonly policy?: ApplicationPolicy
  /** Returns this node's publications, which are the only valid targets of inbound tunnels. */
  published(): readonly SignedApplicationRecord[]
  /** Returns the records of live publishers of `name` in random order, optionally for one owner only. */
  resolve(name: string, options: { readonly owner?: string }): Promise<readonly SignedApplicationRecord[]>
}

/**
 * Manages both ends of tunnels. It forwards local ports to applications, choosing a working endpoint for each
 * connection, and connects peers' tunnels to the endpoints that this node publishes.
 */
export class Tunnels {
  readonly #parts: TunnelParts
  readonly #listeners = new Set<Listener>()

  constructor(parts: TunnelParts) {
    this.#parts = parts
    parts.network.serveTunnels((peer, request) =>
      connectToEndpoint(peer, request, { ...parts, published: parts.published() }),
    )
  }

  /**
   * Forwards a loopback port (0 picks a free one) to the application `name` until `signal` aborts. Rejects with
   * `APPLICATION_NOT_FOUND`, `DENIED`, `PORT_TAKEN`, `BUSY`, or `ID_AMBIGUOUS` if no owner is given, the caller does
   * not publish the name, and several others share it with the caller.
   */
  async open(name: string, options: Parameters<OpenTunnel>[1]): ReturnType<OpenTunnel> {
    this.#parts.policy?.requireForward(name, options.guest?.signer)
    const { once = false } = options
    const countMax = once ? SINGLE_USE_COUNT_MAX : LISTENERS_COUNT_MAX
    if ([...this.#listeners].filter(({ isSingleUse }) => isSingleUse === once).length >= countMax)
      throw new RoostError('BUSY', `the limit of ${countMax} forwarded ports has been reached`)
    const listener = new Listener(this.#parts, name, options)
    this.#listeners.add(listener)
    const close = (): void => {
      this.#listeners.delete(listener)
      listener.close()
    }
    try {
      const owner = await listener.chooseOwner(options.member ?? this.#parts.network.self)
      const port = await listener.listen(options.port)
      if (options.signal.aborted) close()
      else options.signal.addEventListener('abort', close, { once: true })
      return { port, owner }
    } catch (thrown) {
      close()
      throw thrown
    }
  }

  stop(): void {
    for (const listener of this.#listeners) listener.close()
    this.#listeners.clear()
  }
}

interface Reached {
  readonly target: TunnelTarget
  readonly stream: Duplex
}

class Listener {
  readonly isSingleUse: boolean
  readonly #parts: TunnelParts
  readonly #name: string
  readonly #guest: SignedStatement | undefined
  readonly #admitsAnyUser: boolean
  readonly #node: string | undefined
  /**
   * The owner of the target application. It is fixed when the port opens, so that another owner who publishes the same
   * name later receives no connections.
   */
  #owner: string | undefined
  readonly #onEvent: (event: TunnelEvent) => void
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #ending = new AbortController()
  /** The time until which each failed endpoint is tried last, keyed by publisher, instance and endpoint index. */
  readonly #avoided = new Map<string, number>()
  /** The last records that were found, if they are copies of a service. */
  #copies: readonly SignedApplicationRecord[] | undefined
  #resolved: { readonly atMs: number; readonly records: Promise<readonly SignedApplicationRecord[]> } | undefined

  constructor(
    parts: TunnelParts,
    name: string,
    { owner, node, once, anyUser, guest, onEvent }: Parameters<OpenTunnel>[1],
  ) {
    this.isSingleUse = once === true
    this.#admitsAnyUser = anyUser === true
    this.#node = node
    this.#parts = parts
    this.#name = name
    this.#guest = guest
    this.#owner = owner
    this.#onEvent = onEvent
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, (socket) =>
      this.#accept(socket),
    )
    this.#server.maxConnections = CONNECTIONS_COUNT_MAX
  }

  /** Fixes the owner. A mistyped or private name is reported now rather than on the first connection. */
  async chooseOwner(caller: string): Promise<string> {
    const byOwner = Map.groupBy(await this.#records(), ({ record }) => ownerOf(record))
    // A port for one connection reports a refusal at once anyway.
    const needsNoProbe = byOwner.has(caller) || (this.isSingleUse && byOwner.size === 1)
    const owners = needsNoProbe ? [...byOwner.keys()] : await this.#sharingOwners(byOwner)
    if (owners.length === 0) throw notPublished(this.#name)
    if (this.#owner !== undefined) return this.#owner
    if (owners.length > 1 && !byOwner.has(caller)) throw ambiguousOwnerError(this.#name, owners)
    this.#owner = byOwner.has(caller) ? caller : owners[0]!
    if (byOwner.size > 1) [this.#resolved, this.#copies] = [undefined, undefined]
    return this.#owner
  }

  /** Leaves out the owners whose publishers all refuse the caller. Throws a refusal if that leaves none. */
  async #sharingOwners(byOwner: ReadonlyMap<string, readonly SignedApplicationRecord[]>): Promise<string[]> {
    const asked = [...byOwner].map(async ([owner, records]) => {
      const targets = tunnelTargets(records.slice(0, PROBES_COUNT_MAX)).filter(({ request }) => request.endpoint === 0)
      await Promise.any(targets.map((target) => this.#probe(target)))
      return owner
    })
    const outcomes = await Promise.allSettled(asked)
    const owners = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []))
    const [first] = outcomes
    if (owners.length === 0 && first?.status === 'rejected') throw (first.reason as AggregateError).errors[0]
    return owners
  }

  /** Rejects only if the publisher says that the name is not shared with the caller. */
  async #probe({ publisher, request }: TunnelTarget): Promise<void> {
    const signal = AbortSignal.timeout(PROBE_MS)
    const asking = this.#open({ publisher, request: { ...request, isProbe: true } }, signal)
    try {
      // The signal does not end a dial.
      await Promise.race([asking.then((stream) => stream.destroy()), sleep(PROBE_MS, undefined, { ref: false })])
    } catch (thrown) {
      if (isPrivate(thrown)) throw thrown
    }
  }

  async listen(port: number): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', (cause: NodeJS.ErrnoException) => reject(listenError(cause, port)))
      this.#server.listen({ host: '127.0.0.1', port }, resolve)
    })
    return (this.#server.address() as AddressInfo).port
  }

  close(): void {
    this.#ending.abort()
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #accept(socket: Socket): void {
    if (this.isSingleUse) this.#server.close()
    this.#sockets.add(socket)
    socket.on('error', () => {})
    socket.once('close', () => this.#sockets.delete(socket))
    this.#connect(socket).catch((thrown: unknown) => {
      const { code, message, hint } = asRoostError(thrown)
      this.#parts.log.info({ application: this.#name, code }, 'no endpoint available for a tunnel connection')
      this.#onEvent({ type: 'failed', code, message, hint })
      socket.resetAndDestroy()
    })
  }

  async #connect(socket: Socket): Promise<void> {
    const closed = new AbortController()
    socket.once('close', () => closed.abort())
    const signal = AbortSignal.any([closed.signal, this.#ending.signal, AbortSignal.timeout(CONNECT_MS_MAX)])
    if (!this.#admitsAnyUser) await this.#requireOpener(socket)
    const { target, stream } = await (this.#copies ? this.#reachService(signal) : this.#reach(signal))
    if (socket.destroyed) return void stream.destroy()
    this.#onEvent({ type: 'connected', node: target.publisher, instance: target.request.instance })
    joinStreams(socket, stream)
  }

  async #requireOpener(socket: Socket): Promise<void> {
    const uid = this.#guest && guestBodyShape(this.#guest.statement.body, 'body').uid
    if (await mayUseForwardedPort(socket, uid)) return
    throw new RoostError('DENIED', 'the connection does not belong to your Unix user', {
      hint: 'to let every user of this machine use the port, add --any-user',
    })
  }

  /** Connects to the first endpoint that accepts. */
  async #reach(signal: AbortSignal): Promise<Reached> {
    const targets = this.#inOrder(tunnelTargets(await this.#records()))
    let failure: unknown = notPublished(this.#name)
    for (const target of targets) {
      if (signal.aborted) break
      try {
        return { target, stream: await this.#open(target, signal) }
      } catch (thrown) {
        failure = thrown
        this.#avoided.set(keyOf(target), performance.now() + AVOIDED_MS)
        // The publication may have changed.
        this.#resolved = undefined
      }
    }
    if (targets.length === 0 || isDenial(failure)) throw failure
    throw new RoostError(
      'ENDPOINT_UNREACHABLE',
      `cannot connect to any of the ${targets.length} endpoints of ${this.#name}`,
      {
        cause: failure,
      },
    )
  }

  /** Connects to a copy of a service, and waits for one if there is none. */
  async #reachService(signal: AbortSignal): Promise<Reached> {
    while (this.#copies && !signal.aborted) {
      // A dead replica slows the lookup down, so use the known copies meanwhile. A withdrawn one refuses.
      this.#records().catch(() => {})
      const reached = await this.#race(this.#inOrder(tunnelTargets(this.#copies)), signal)
      if (reached) return reached
      await sleep(RETRY_MS)
    }
    if (!this.#copies) return this.#reach(signal)
    throw new RoostError('ENDPOINT_UNREACHABLE', `no healthy copy of ${this.#name} accepts connections`)
  }

  /** Tries each target once the previous one has failed or is slow, and returns the first that accepts. */
  async #race(targets: readonly TunnelTarget[], signal: AbortSignal): Promise<Reached | undefined> {
    const attempts: Promise<Reached>[] = []
    const failures: unknown[] = []
    const first = Promise.withResolvers<Reached>()
    let winner: Reached | undefined
    for (const target of targets) {
      const attempt = this.#open(target, signal).then((stream) => ({ target, stream }))
      attempts.push(attempt)
      const settled = attempt.then(first.resolve, (thrown: unknown) => void failures.push(thrown))
      const waitMs = target === targets.at(-1) ? CONNECT_MS_MAX / 3 : HEDGE_MS
      winner = (await Promise.race([first.promise, settled, sleep(waitMs, undefined, { ref: false })])) ?? undefined
      if (winner) break
      this.#avoided.set(keyOf(target), performance.now() + AVOIDED_MS)
    }
    for (const attempt of attempts) attempt.then((one) => one === winner || one.stream.destroy()).catch(() => {})
    if (!winner && failures.length === targets.length && failures.every(isDenial)) throw failures[0]
    return winner
  }

  async #open({ publisher, request: asked }: TunnelTarget, signal: AbortSignal): Promise<Duplex> {
    const { network, published } = this.#parts
    const guest = this.#guest
    if (guest) await this.#parts.policy?.requireGuestConnect(guest.signer, this.#name, publisher)
    const request = { ...asked, ...(guest && { guest }) }
    if (publisher === network.self)
      return await connectToEndpoint(publisher, request, { ...this.#parts, published: published() })
    return await network.openTunnel(publisher, request as unknown as Plain, signal)
  }

  /** Shuffles the targets to spread the load, with recently failed ones last. */
  #inOrder(targets: TunnelTarget[]): TunnelTarget[] {
    const nowMs = performance.now()
    for (const [key, untilMs] of this.#avoided) if (untilMs <= nowMs) this.#avoided.delete(key)
    const isAvoided = (target: TunnelTarget): boolean => this.#avoided.has(keyOf(target))
    const shuffled = shuffle(targets, this.#parts.network.runtime.rng)
    return [...shuffled.filter((target) => !isAvoided(target)), ...shuffled.filter(isAvoided)]
  }

  #records(): Promise<readonly SignedApplicationRecord[]> {
    const nowMs = performance.now()
    if (this.#resolved === undefined || nowMs - this.#resolved.atMs > RESOLVED_MS)
      this.#resolved = { atMs: nowMs, records: this.#resolve() }
    return this.#resolved.records
  }

  async #resolve(): Promise<readonly SignedApplicationRecord[]> {
    const isAny = this.#owner === undefined || this.#owner === ANY_OWNER
    const records = await this.#parts.resolve(this.#name, isAny ? {} : { owner: this.#owner! })
    const visible = records
      .filter(({ record }) => this.#node === undefined || record.publisher === this.#node)
      .filter(({ record }) => this.#parts.policy?.isVisible(record) ?? true)
    if (visible.length > 0) this.#copies = visible.every(claimedOwnerOf) ? visible : undefined
    return visible
  }
}

function keyOf({ publisher, request: { instance, endpoint } }: TunnelTarget): string {
  return `${publisher} ${instance} ${endpoint}`
}

function isDenial(thrown: unknown): boolean {
  return isPolicyDenial(thrown) || isPrivate(thrown)
}

function notPublished(name: string): RoostError {
  return new RoostError('APPLICATION_NOT_FOUND', `no live node publishes ${name}`)
}

function listenError(cause: NodeJS.ErrnoException, port: number): RoostError {
  if (cause.code === 'EADDRINUSE')
    return new RoostError('PORT_TAKEN', `local port ${port} is already in use`, {
      cause,
      hint: 'choose another port, or omit it to pick a free one',
    })
  return new RoostError('ADDRESS_UNAVAILABLE', `cannot listen on port ${port}: ${cause.message}`, { cause })
}
