import { randomBytes } from 'node:crypto'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Identify } from '@libp2p/identify'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { encode } from '../../../node/codec/index.ts'
import { createCrypto, createRuntime, generateKey, rawPrivateKey, type Key } from '../../../node/keys/index.ts'
import { Exchange } from '../../../node/net/framing/exchange.ts'
import type { DirectConnection } from '../../../overlay/contract/index.ts'
import { createNetwork, type Network } from '../../../node/net/index.ts'
import { selfSign } from '../../../node/vo/authority.ts'
import { requestAdmission } from '../../../node/vo/joining/redemption.ts'
import { CERTIFICATE_MS, parseTicket, signStatement, type Plain } from '../../../overlay/index.ts'
import { credentialsOf, makeApplicant, trustingAdmission } from '../../support/insider.ts'
import { until } from '../../support/machine.ts'
import type { Place } from '../../support/raw-http.ts'
import { issuedBy } from '../vo/odd-certificates.ts'
import type { Sample } from './sample-request.ts'

/** The `/status` of the daemon under test. */
export interface Target {
  readonly id: string
  readonly addresses: readonly string[]
  readonly grid: { readonly fingerprint: string; readonly name: string }
}

/** Sends a request. Resolves to `ok`, or to the error's code and message, without waiting for a stream to end. */
export type Send = (sample: Sample) => Promise<string>

/** A person with one machine, whose credentials the test controls. */
export class TestCaller {
  readonly node = generateKey()
  readonly user: Key
  certificates: Record<'node' | 'member', Uint8Array> = { node: new Uint8Array(), member: new Uint8Array() }
  /** What this node presents, which includes its node certificate. */
  credentials: Plain = null
  readonly #target: Target
  #libp2p: Libp2p | undefined
  #network: Network | undefined

  constructor(target: Target, user: Key = generateKey()) {
    this.#target = target
    this.user = user
  }

  /** Creates certificates: its own, its own that have expired, or those of another grid's authority. */
  async certify(how: 'current' | 'expired' | 'wrong-grid' = 'current'): Promise<this> {
    const wallMs = Date.now() - (how === 'expired' ? 2 * CERTIFICATE_MS : 0)
    const other = how === 'wrong-grid' && generateKey()
    const issue = (role: 'node' | 'member', key: Key): Promise<Uint8Array> =>
      other ? issuedBy(other, key, { role, name: key.id, wallMs }) : selfSign(key, { role, name: key.id, wallMs })
    this.certificates = { node: await issue('node', this.node), member: await issue('member', this.user) }
    this.credentials = credentialsOf(this.node, this.certificates.node)
    return this
  }

  async join(ticket: string, userName: string): Promise<this> {
    const user = { id: this.user.id, key: this.user, directory: '', crypto: createCrypto(this.user) }
    await requestAdmission(
      parseTicket(ticket),
      { node: this.node.id, nodeName: undefined, user, userName },
      (_, asked) => this.ask('/roost/join/2', asked),
    )
    return this
  }

  sign(action: string, body: Plain): Uint8Array<ArrayBuffer> {
    const statement = { action, body, atMs: Date.now(), nonce: Uint8Array.from(randomBytes(16)) }
    const signer = {
      fingerprint: this.#target.grid.fingerprint,
      signer: this.user.id,
      certificate: this.certificates.member,
    }
    return Uint8Array.from(encode(signStatement(statement, signer, createCrypto(this.user)) as unknown as Plain))
  }

  /** Connects and asks for admission. Unlike a daemon, it keeps the connection after a refusal. */
  async connect(): Promise<{ connection: Connection; outcome: string }> {
    const connection = await this.#dial()
    const exchange = await openExchange(connection, '/roost/admission/2', this.credentials)
    const outcome = await outcomeOf(exchange.read().then(() => exchange.write(null)))
    exchange.close()
    return { connection, outcome }
  }

  /** Sends one request on a new connection, without asking for admission. */
  async ask(protocol: string, message: Plain): Promise<unknown> {
    const connection = await this.#dial()
    return (await openExchange(connection, protocol, message)).read().finally(() => connection.abort(new Error('done')))
  }

  /** Returns the protocols that the daemon says it serves. */
  async identify(): Promise<string[]> {
    const { connection } = await this.connect()
    const service = this.#libp2p?.services['identify'] as Identify
    let protocols: string[] = []
    // The request fails while the one that libp2p sends for a new connection is still open.
    await until('the daemon has identified itself', async () => {
      protocols = (await service.identify(connection).catch(() => undefined))?.protocols ?? []
      return protocols.length > 0
    })
    return protocols
  }

  /** Sends an HTTP request as a node does. */
  async fetch({ path, ...init }: Sample): Promise<Response> {
    return (await this.#asNode()).peerFetch(this.#target.id)(`http://peer${path}`, init)
  }

  /** Opens a direct connection to a plugin as a node does. */
  async openDirect(plugin: string): Promise<DirectConnection | undefined> {
    return (await this.#asNode()).directOf(plugin).open(this.#target.id, AbortSignal.timeout(60_000))
  }

  async #asNode(): Promise<Network> {
    const { id, addresses, grid } = this.#target
    const nothing = (): void => {}
    this.#network ??= await createNetwork(
      { privateKey: rawPrivateKey(this.node), listen: [] },
      {
        runtime: createRuntime(this.node),
        admission: trustingAdmission(this.credentials),
        vo: () => grid.fingerprint,
        log: { debug: nothing, info: nothing, warn: nothing, error: nothing },
      },
    )
    this.#network.know(id, addresses)
    return this.#network
  }

  readonly send: Send = async (sample) => {
    const response = await this.fetch(sample)
    if (!response.ok) return errorIn(await response.text())
    await (response.headers.get('content-type')?.startsWith('application/json')
      ? response.text()
      : response.body?.cancel())
    return 'ok'
  }

  async disconnect(): Promise<void> {
    await Promise.all([this.#libp2p?.stop(), this.#network?.stop()])
    this.#libp2p = this.#network = undefined
  }

  async #dial(): Promise<Connection> {
    this.#libp2p ??= await makeApplicant(this.node)
    return this.#libp2p.dial(multiaddr(this.#target.addresses[0]), { force: true })
  }
}

/** Returns a sender for a Unix socket or the loopback port. `headers` is called for each request. */
export function sendTo(place: Place, headers: () => Record<string, string> = () => ({})): Send {
  return ({ body, ...sample }) =>
    new Promise((resolve, reject) => {
      const all = { ...sample.headers, ...headers(), 'content-length': Buffer.byteLength(body ?? '') }
      request({ ...place, ...sample, headers: all, agent: false }, (response) => {
        if (response.statusCode! >= 400) return resolve(text(response).then(errorIn))
        resolve('ok')
        response.destroy()
      })
        .on('error', reject)
        .end(body)
    })
}

/** Resolves to `ok` or to the code of the rejection. */
export function outcomeOf(attempt: Promise<unknown>): Promise<string> {
  return attempt.then(
    () => 'ok',
    (error: { code: string }) => error.code,
  )
}

async function openExchange(connection: Connection, protocol: string, message: Plain): Promise<Exchange> {
  const exchange = new Exchange(await connection.newStream(protocol), { messageBytesMax: 1 << 20, timeoutMs: 60_000 })
  exchange.write(message)
  return exchange
}

function errorIn(json: string): string {
  const { code, message } = JSON.parse(json).error
  return `${code}: ${message}`
}
