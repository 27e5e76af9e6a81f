import { RoostError } from '../error/index.ts'
import type { NodeInfo } from './nodes.ts'

/** Raise this once in each release that changes a message, or what a replica does with a command. */
export const PROTOCOL_VERSION = 2

const NAMES_COUNT_MAX = 8

/** Returns the error for machines with another protocol version. Its hint says which side to upgrade. */
export function protocolMismatch(names: string, version: number): RoostError {
  const isOlder = version < PROTOCOL_VERSION
  return new RoostError(
    'PROTOCOL_MISMATCH',
    `roost is ${isOlder ? 'older' : 'newer'} on ${names}: protocol version ${version}, not ${PROTOCOL_VERSION}`,
    { hint: `upgrade roost on ${isOlder ? names : 'this machine'}`, data: { protocol: version } },
  )
}

/** Returns that error for each other protocol version that some of these nodes have. */
export function protocolMismatches(nodes: readonly Pick<NodeInfo, 'name' | 'protocol'>[]): RoostError[] {
  return [...Map.groupBy(nodes, ({ protocol }) => protocol)].flatMap(([protocol, same]) => {
    const names = same.map(({ name }) => name).sort()
    const more = names.length > NAMES_COUNT_MAX ? ` and ${names.length - NAMES_COUNT_MAX} more` : ''
    return protocol === undefined ? [] : protocolMismatch(names.slice(0, NAMES_COUNT_MAX).join(', ') + more, protocol)
  })
}
