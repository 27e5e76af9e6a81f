import { referencedNames, type Expression } from '../classad/index.ts'
import { nearest } from '../error/index.ts'
import type { Attributes } from './attributes.ts'
import { scopeOf } from './scope.ts'
import { KNOWN_ATTRIBUTES, knownAttribute, resolvedName } from './table.ts'

export interface UnknownName {
  readonly name: string
  /** The closest known name. */
  readonly guess?: string
}

/**
 * Returns the names in an expression that are not known attributes, aliases or labels of these machines. Such a name is
 * valid, since a machine with that label may join, but it is usually a typo.
 */
export function unknownNames(expression: Expression, machines: readonly Attributes[]): UnknownName[] {
  const isLabel = (name: string): boolean =>
    machines.some((attributes) => scopeOf(attributes).lookup(name) !== undefined)
  const names = new Set(KNOWN_ATTRIBUTES.map(({ name }) => name))
  for (const machine of machines) for (const name of Object.keys(machine)) names.add(name)
  return [...referencedNames(expression)]
    .filter((name) => knownAttribute(resolvedName(name)) === undefined && !isLabel(name))
    .map((name) => {
      const guess = nearest(name, [...names])
      return { name, ...(guess !== undefined && { guess }) }
    })
}
