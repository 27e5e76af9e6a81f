import { join } from 'node:path'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { socketFetch } from '../../node/client/index.ts'
import { encode } from '../../node/codec/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import { createRuntime, generateKey, openUser, rawPrivateKey, signStatement, type Key } from '../../node/keys/index.ts'
import { ADMISSION_PROTOCOL, JOIN_PROTOCOL } from '../../node/net/admission/protocol-version.ts'
import { ROSTER_PULL_PROTOCOL } from '../../node/net/admission/roster-pull.ts'
import { Exchange } from '../../node/net/framing/exchange.ts'
import type { Admission } from '../../node/net/index.ts'
import { requestAdmission, selfSign } from '../../node/vo/index.ts'
import { Instance, parseTicket, type Plain, type Ticket } from '../../overlay/index.ts'
import { makeOutsider } from '../node/net/outsider.ts'
import type { Machine } from './machine.ts'

const LIMITS = { messageBytesMax: 65_536, timeoutMs: 30_000 }
const EMPTY_PAGE = { statements: [] }

export type Inviter = Pick<Machine, 'dataDir' | 'userDir'>

/** Asks a daemon for a ticket in its user's name, without starting a command. */
export async function ticketOf({ dataDir, userDir }: Inviter, body: Plain): Promise<Ticket> {
  const signal = AbortSignal.timeout(LIMITS.timeoutMs)
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: '' })
  const { grid } = (await (await fetch('/status')).json()) as { grid: { fingerprint: string } }
  const signed = await signStatement(await openUser(userDir), grid.fingerprint, { action: 'vo.invite', body })
  const headers = { 'content-type': 'application/cbor' }
  const reply = await fetch('/invites', { method: 'POST', headers, body: encode(signed as unknown as Plain).slice() })
  return parseTicket(((await reply.json()) as { ticket: string }).ticket)
}

/** Sends one join request with this node key. */
export async function askToJoin(key: Key, addresses: readonly string[], request: Plain): Promise<unknown> {
  const node = await makeOutsider(privateKeyFromRaw(rawPrivateKey(key)))
  try {
    const connection = await node.dial(multiaddr(addresses[0]!))
    const exchange = new Exchange(await connection.newStream(JOIN_PROTOCOL), LIMITS)
    exchange.write(request)
    return await exchange.read()
  } finally {
    await node.stop()
  }
}

/** Adds a new node key to the roster of a machine's grid, and returns it with its certificate. */
export async function admitKey(machine: Inviter): Promise<{ key: Key; certificate: Uint8Array }> {
  const key = generateKey()
  const applicant = { node: key.id, nodeKey: key, nodeName: undefined, user: undefined, userName: '' }
  const ticket = await ticketOf(machine, { role: 'node' })
  await requestAdmission(ticket, applicant, (addresses, request) => askToJoin(key, addresses, request))
  return { key, certificate: await selfSign(key, { role: 'node', name: key.id, wallMs: Date.now() }) }
}

/** Returns what one run of a node presents if it keeps no roster. */
export function credentialsOf(key: Key, certificate: Uint8Array): Plain {
  return { certificates: [certificate], roster: '', instance: new Instance(createRuntime(key), 'a test').claim }
}

/** Returns the admission of a network that presents these credentials, keeps no roster and trusts any peer. */
export function trustingAdmission(credentials: Plain): Admission {
  return { present: () => credentials, check: () => ({ untilMs: Infinity }), answerPull: () => EMPTY_PAGE }
}

/** Creates a bare libp2p node that can go through admission, during which a daemon asks for its roster. */
export async function makeApplicant(key: Key): Promise<Libp2p> {
  const node = await makeOutsider(privateKeyFromRaw(rawPrivateKey(key)))
  await node.handle(ROSTER_PULL_PROTOCOL, async (stream) => {
    const exchange = new Exchange(stream, LIMITS)
    await exchange.read()
    exchange.write(EMPTY_PAGE)
    exchange.close()
  })
  return node
}

/** Creates a bare libp2p node that is in the grid, to act as a misbehaving member. */
export async function makeInsider(
  machine: Machine,
  address: string,
): Promise<{ insider: Libp2p; connect: () => Promise<Connection> }> {
  const { key, certificate } = await admitKey(machine)
  const credentials = credentialsOf(key, certificate)
  const insider = await makeApplicant(key)
  const connect = async (): Promise<Connection> => {
    const connection = await insider.dial(multiaddr(address), { force: true })
    const exchange = new Exchange(await connection.newStream(ADMISSION_PROTOCOL), LIMITS)
    exchange.write(credentials)
    await exchange.read()
    exchange.write(null)
    exchange.close()
    return connection
  }
  return { insider, connect }
}
