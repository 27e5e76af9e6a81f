import { multiaddr } from '@multiformats/multiaddr'
import { checkAttributes, nearest, RoostError, type Attributes, type Contact } from '../../../overlay/index.ts'
import { publicKeyOf } from '../../keys/index.ts'
import type { FindOptions, MembersOptions, ResourceDiscoveryInit } from './types.ts'

export const PROTOCOL_PREFIX = 'roost'
/** The attribute in which a descriptor lists the names of its node's dynamic attributes. */
export const LABELS_ATTRIBUTE = 'Dynamic'
const TIMEOUT_MS_MAX = 3_600_000

/** Throws `USAGE` for an unknown or invalid option, which JavaScript callers would otherwise never notice. */
export function checkInit(init: ResourceDiscoveryInit): void {
  checkNames(init, [
    'attributes',
    'dynamicAttributes',
    'clientMode',
    'bootstrap',
    'admit',
    'onError',
    'protocolPrefix',
    'cellSize',
  ])
  if (typeof (init.clientMode ?? false) !== 'boolean') throw usageError('clientMode must be true or false')
  if (init.clientMode && (init.attributes || init.dynamicAttributes)) throw clientAttributesError()
  checkInteger('cellSize', init.cellSize, 8, 512)
  for (const name of ['admit', 'dynamicAttributes', 'onError'] as const)
    if (init[name] !== undefined && typeof init[name] !== 'function') throw usageError(`${name} must be a function`)
  if (init.protocolPrefix !== undefined && !/^[\w.-]{1,64}$/.test(init.protocolPrefix))
    throw usageError('protocolPrefix must have 1 to 64 letters, digits, dots, hyphens or underscores')
  if (!Array.isArray(init.bootstrap ?? [])) throw usageError('bootstrap must be a list of multiaddrs')
}

export function clientAttributesError(): RoostError {
  return usageError('a node in clientMode advertises nothing, so it cannot have attributes')
}

/** Validates an application's attributes. Throws `ATTRIBUTE_INVALID`. */
export function checkOwnAttributes(entries: unknown): Attributes {
  const attributes = checkAttributes(entries)
  if (Object.keys(attributes).some((name) => name.toLowerCase() === LABELS_ATTRIBUTE.toLowerCase()))
    throw new RoostError('ATTRIBUTE_INVALID', `the name ${LABELS_ATTRIBUTE} is reserved`, { hint: 'choose another' })
  return attributes
}

export function checkFindOptions(options: FindOptions): void {
  checkNames(options, ['count', 'rank', 'except', 'timeoutMs', 'signal', 'onEnd'])
  checkInteger('timeoutMs', options.timeoutMs, 1, TIMEOUT_MS_MAX)
  if (options.except !== undefined && !Array.isArray(options.except)) throw usageError('except must be a list of peers')
}

export function checkMembersOptions(options: MembersOptions): void {
  checkNames(options, ['timeoutMs', 'signal'])
  checkInteger('timeoutMs', options.timeoutMs, 1, TIMEOUT_MS_MAX)
}

export function checkInteger(name: string, value: number | undefined, min: number, max: number): void {
  if (value !== undefined && !(Number.isInteger(value) && value >= min && value <= max))
    throw usageError(`${name} must be a whole number from ${min} to ${max}, not ${value}`)
}

/** Groups the bootstrap addresses by peer. Throws `USAGE` if one names no peer. */
export function readBootstrap({ bootstrap = [] }: ResourceDiscoveryInit): Contact[] {
  return Array.from(Map.groupBy(bootstrap.map(String), readPeer), ([peer, addresses]) => ({ peer, addresses }))
}

export function usageError(message: string, cause?: unknown): RoostError {
  return new RoostError('USAGE', `resourceDiscovery: ${message}`, {
    cause,
    hint: 'see the README of roost-discovery, or docs/reference/discovery.md in roost-grid',
  })
}

function readPeer(address: string): string {
  try {
    multiaddr(address)
  } catch (cause) {
    throw usageError(`the bootstrap address ${address} is not a multiaddr`, cause)
  }
  const [, peer = ''] = /\/p2p\/(\w+)$/.exec(address) ?? []
  if (!publicKeyOf(peer)) throw usageError(`the bootstrap address ${address} must end in /p2p/ and an Ed25519 peer id`)
  return peer
}

function checkNames<Options extends object>(options: Options, known: readonly (keyof Options & string)[]): void {
  const unknown = Object.keys(options).find((name) => !known.some((other) => other === name))
  if (unknown === undefined) return
  const guess = nearest(unknown, known)
  throw usageError(`unknown option ${unknown}; ${guess ? `did you mean ${guess}?` : `use ${known.join(', ')}`}`)
}
