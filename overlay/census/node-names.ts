import type { NodeInfo } from '../discovery/index.ts'
import { nearest, RoostError } from '../error/index.ts'

/**
 * Finds a node by its id, its name, or a prefix or suffix of its id, in that order: a machine could take another's id
 * as its name. Throws `NODE_NOT_FOUND` or `ID_AMBIGUOUS`.
 */
export function resolveNode<Node extends Pick<NodeInfo, 'id' | 'name'>>(text: string, nodes: readonly Node[]): Node {
  const tiers = [
    nodes.filter(({ id }) => id === text),
    nodes.filter(({ name }) => name === text),
    nodes.filter(({ id }) => text !== '' && (id.startsWith(text) || id.endsWith(text))),
  ]
  const matching = tiers.find((tier) => tier.length > 0) ?? []
  const ids = matching.map(({ id }) => id)
  if (ids.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `"${text}" matches ${ids.length} nodes`, {
      data: { ids },
      hint: `use an id, such as ${ids.slice(0, 2).join(' or ')}`,
    })
  if (matching[0]) return matching[0]
  const guess = nearest(
    text,
    nodes.map(({ name }) => name),
  )
  const options = guess ? { hint: `did you mean ${guess}?` } : {}
  throw new RoostError('NODE_NOT_FOUND', `no node has a name or id that matches "${text}"`, options)
}
