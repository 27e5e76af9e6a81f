/** The check for misspelt attributes, shared by everything that accepts an expression. */
import { childrenOf, referencedNames, type Expression } from '../classad/index.ts'
import { nearest } from '../error/index.ts'
import type { Attributes } from './attributes.ts'
import { isAttributeName } from './read.ts'
import { KNOWN_ATTRIBUTES, resolvedName } from './table.ts'

export interface UnknownName {
  /** The name in lower case. */
  readonly name: string
  readonly written: string
  /** The closest known name. */
  readonly guess?: string
}

export interface Vocabulary {
  /** Further names that are defined where the expression is evaluated. */
  readonly names?: readonly string[]
  /** Whether a built-in attribute is unknown too, unless one of the machines has it. */
  readonly isClosed?: boolean
}

/** The limit on searches for one expression. Further unknown names are not reported. */
const SEARCH_COUNT_MAX = 8
const SEARCH_MS = 3_000

/**
 * Returns the names in an expression that are not known attributes, aliases, or labels or sensors of these machines. Such
 * a name is valid, since a machine with that label may join, but it is usually a typo.
 */
export function unknownNames(
  expression: Expression,
  machines: readonly Attributes[],
  { names = [], isClosed = false }: Vocabulary = {},
): UnknownName[] {
  const builtIn = isClosed ? [] : KNOWN_ATTRIBUTES.map(({ name }) => name)
  const known = [...new Set([...builtIn, ...names, ...machines.flatMap(namesOf)])]
  const keys = known.map((name) => name.toLowerCase())
  const isKnown = (name: string): boolean =>
    keys.includes(resolvedName(name).toLowerCase()) || keys.some((key) => key === name || key.startsWith(`${name}.`))
  const external = referencedNames(expression)
  return [...new Map(writtenNames(expression).map((written) => [written.toLowerCase(), written]))]
    .filter(([name]) => [name, ...name.split('.', 1)].some((root) => external.has(root)) && !isKnown(name))
    .map(([name, written]) => {
      const guess = nearest(name, known)
      return { name, written, ...(guess !== undefined && { guess }) }
    })
}

/** The part of discovery that `findUnknownNames` uses. */
interface Searchable {
  list(): readonly { readonly attributes: Attributes }[]
  find(
    query: { where: string; count: number },
    options: { timeoutMs: number },
  ): Promise<{ readonly candidates: readonly unknown[] }>
}

/** Returns the names that no machine of a grid has. A node lists only its own cell, so it searches for the others. */
export async function findUnknownNames(
  expression: Expression,
  nodes: Searchable,
  vocabulary?: Vocabulary,
): Promise<UnknownName[]> {
  if (unknownNames(expression, [], vocabulary).length === 0) return []
  const listed = nodes.list().map(({ attributes }) => attributes)
  const searches = unknownNames(expression, listed, vocabulary)
    .slice(0, SEARCH_COUNT_MAX)
    .map(async (unknown) => {
      if (!isAttributeName(unknown.name)) return [unknown]
      const { candidates } = await nodes.find(
        { where: `'${unknown.name}' =!= undefined`, count: 1 },
        { timeoutMs: SEARCH_MS },
      )
      return candidates.length > 0 ? [] : [unknown]
    })
  return (await Promise.all(searches)).flat()
}

/** Describes an unknown name: `no machine has the attribute Coers; did you mean Cores?`. */
export function unknownNameText({ written, guess }: UnknownName, subject = 'no machine'): string {
  return `${subject} has the attribute ${written}${guess ? `; did you mean ${guess}?` : ''}`
}

/** Returns the attribute names in an expression as they were written, including dotted ones such as `gpu.driver`. */
export function writtenNames(expression: Expression): string[] {
  if (expression.kind === 'attribute') return [expression.name]
  const children = childrenOf(expression)
  const names = children.flatMap(writtenNames)
  const isDotted = expression.kind === 'select' && children.every(({ kind }) => ['attribute', 'select'].includes(kind))
  return isDotted ? names.map((name) => `${name}.${expression.name}`) : names
}

function namesOf(attributes: Attributes): string[] {
  const sensors = attributes['Dynamic']
  return [...Object.keys(attributes), ...(typeof sensors === 'object' ? sensors : [])]
}
