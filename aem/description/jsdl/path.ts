import type { Draft, Origin } from '../draft.ts'
import type { Element } from './xml.ts'

/** The part of an element's text that a sweep replaces. */
export interface Target {
  readonly element: Element
  readonly start: number
  readonly end: number
}

interface Context {
  readonly prefixes: ReadonlyMap<string, string>
  readonly draft: Draft
  readonly origin: Origin
}

/**
 * Evaluates the XPath subset that sweeps use: `/a:b/a:c[2]`, `//a:c` and `substring(PATH, FIRST, COUNT)`. Characters
 * count from 1.
 */
export function findTargets(root: Element, expression: string, context: Context): readonly Target[] {
  const text = expression.trim()
  const inner = text.startsWith('substring(') && text.endsWith(')') ? text.slice('substring('.length, -1) : undefined
  const [path = '', first, count] = inner?.split(',').map((part) => part.trim()) ?? [text]
  if (![first, count].every((number) => number === undefined || /^\d{1,6}$/.test(number)))
    throw context.draft.unsupported(
      context.origin,
      'FIRST and COUNT in `substring(PATH, FIRST, COUNT)` must be numbers',
    )
  const found = follow(root, path, context)
  if (found.length === 0) throw context.draft.fault(context.origin, 'the path matches nothing in this document')
  return found.map((element) => {
    const start = first === undefined ? 0 : Number(first) - 1
    const end = count === undefined ? element.text.length : start + Number(count)
    if (start < 0 || start > end || end > element.text.length)
      throw context.draft.fault(context.origin, `the substring is out of range for \`${element.text.trim()}\``)
    return { element, start, end }
  })
}

function follow(root: Element, path: string, { prefixes, draft, origin }: Context): readonly Element[] {
  const steps = [...path.matchAll(/(\/\/?)(?:([\w.-]+):)?([\w.-]+)(?:\[(\d{1,6})\])?/g)]
  if (steps.length === 0 || steps.map(([step]) => step).join('') !== path)
    throw draft.unsupported(origin, 'only paths such as `/a:b/a:c[2]` and `substring` of such a path are supported')
  let found: readonly Element[] = [{ ...root, children: [root] }]
  for (const [, slashes, prefix, name, position] of steps) {
    const namespace = prefix === undefined ? '' : prefixes.get(prefix)
    if (namespace === undefined) throw draft.fault(origin, `the prefix \`${prefix}\` has no \`NamespaceBinding\``)
    const parents = slashes === '//' ? [...new Set(found.flatMap(withDescendants))] : found
    found = parents.flatMap((parent) => {
      const named = parent.children.filter((one) => one.name === name && one.namespace === namespace)
      return position === undefined ? named : named.slice(Number(position) - 1, Number(position))
    })
  }
  return found
}

function withDescendants(element: Element): readonly Element[] {
  return [element, ...element.children.flatMap(withDescendants)]
}
