import { connect, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { Duplex, PassThrough } from 'node:stream'
import type { ConnectInUnit } from '../../../overlay/contract/index.ts'
import {
  RoostError,
  ownerOf,
  parseTunnelRequest,
  type PeerId,
  type SignedApplicationRecord,
} from '../../../overlay/index.ts'
import type { ApplicationPolicy } from '../../policy/index.ts'
import type { Visitor } from './access.ts'

/** The connect timeout. A local program accepts immediately if it is running. */
const CONNECT_MS = 5_000

export interface Endpoints {
  readonly policy?: ApplicationPolicy
  readonly published: readonly SignedApplicationRecord[]
  /** Throws `DENIED` unless the record's owner lets the visitor connect. */
  readonly requireAllowed: (visitor: Visitor, record: SignedApplicationRecord['record']) => void
  /** Returns how to reach a record's endpoints, or undefined if they are in the host's network. */
  readonly connectorOf?: (record: SignedApplicationRecord['record']) => ConnectInUnit | undefined
}

/**
 * Connects the publisher's end of a tunnel. The endpoint must be currently published by this node and be on this
 * machine. Rejects with `APPLICATION_NOT_FOUND`, `DENIED`, or `ENDPOINT_UNREACHABLE` if nothing is listening.
 */
export async function connectToEndpoint(
  peer: PeerId,
  asked: unknown,
  { published, requireAllowed, policy, connectorOf }: Endpoints,
): Promise<Duplex> {
  const { name, instance, owner, endpoint, guest, isProbe } = parseTunnelRequest(asked)
  const signed = published.find(
    ({ record }) =>
      record.name === name && record.instance === instance && (owner === undefined || ownerOf(record) === owner),
  )
  const address = signed?.record.endpoints[endpoint]
  if (signed === undefined || address === undefined)
    throw new RoostError('APPLICATION_NOT_FOUND', `this node does not publish the requested endpoint of ${name}`)
  requireAllowed({ peer, guest }, signed.record)
  if (isProbe) return new PassThrough()
  await policy?.requireConnect(peer, name)
  const { hostname, port } = new URL(address)
  const host = hostname.replace(/^\[|\]$/g, '')
  if (!isLocalHost(host))
    throw new RoostError('DENIED', `${address} is not on the machine that publishes it`, {
      hint: "tunnels only reach the publisher's machine; connect to the address directly, or publish it from its own machine",
    })
  const number = Number(port === '' ? DEFAULT_PORTS[new URL(address).protocol] : port)
  const connectInUnit = connectorOf?.(signed.record)
  if (!connectInUnit) return await connected(host, number, address)
  return Duplex.fromWeb(await connectInUnit(host, number), { allowHalfOpen: true })
}

/** The default ports, which `new URL` omits. */
const DEFAULT_PORTS: Readonly<Record<string, number>> = {
  'http:': 80,
  'https:': 443,
  'ws:': 80,
  'wss:': 443,
  'ftp:': 21,
}

function isLocalHost(host: string): boolean {
  if (host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)) return true
  return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host))
}

function connected(host: string, port: number, address: string): Promise<Socket> {
  const { promise, resolve, reject } = Promise.withResolvers<Socket>()
  const socket = connect({ host, port, allowHalfOpen: true, noDelay: true })
  const fail = (cause: Error): void => {
    socket.destroy()
    reject(new RoostError('ENDPOINT_UNREACHABLE', `cannot connect to ${address}`, { cause }))
  }
  socket.setTimeout(CONNECT_MS, () => fail(new Error(`connection timed out after ${CONNECT_MS} ms`)))
  socket.once('error', fail)
  socket.once('connect', () => {
    socket.setTimeout(0)
    socket.off('error', fail)
    resolve(socket)
  })
  return promise
}
