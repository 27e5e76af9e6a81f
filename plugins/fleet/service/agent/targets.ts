import type { Host } from '../../../../overlay/contract/index.ts'
import {
  conjunctsOf,
  knownAttribute,
  matches,
  parseUserExpression,
  referencedNames,
  unknownNames,
  unknownNameText,
} from '../../../../overlay/index.ts'
import { resolvedName, RoostError, suggestExpression, type Attributes } from '../../../../overlay/index.ts'
import type { Target } from './operations.ts'

const MACHINES_COUNT_MAX = 20_000
const SEARCH_MS_MAX = 20_000

/**
 * Lists the machines that match `where`. One that does not answer is included unless what is known about it rules it
 * out, so that a command never skips it silently. Throws `NODE_NOT_FOUND` if there are none.
 */
export async function findTargets({ nodes, grid, trust, runtime }: Host, where: string): Promise<Target[]> {
  const expression = parseUserExpression(where)
  const { candidates } = await nodes.find({ where: 'true', count: MACHINES_COUNT_MAX }, { timeoutMs: SEARCH_MS_MAX })
  const targets: Target[] = candidates
    .filter(({ attributes }) => matches(expression, attributes, runtime))
    .map(({ id, name, attributes }) => ({ id, name, isUp: true, isEnrolled: attributes['Enrolled'] === true }))
  const conditions = conjunctsOf(expression).map(({ condition }) => condition)
  const census = await grid.census()
  const unconfirmed = new Set(census.unreached.map(({ node }) => node))
  const known = new Map(census.nodes.filter(({ id }) => !unconfirmed.has(id)).map((node) => [node.id, node]))
  const silent = new Map([...census.forgotten, ...census.nodes].map(({ id, name }) => [id, name]))
  for (const { id } of candidates) silent.delete(id)
  for (const [id, name] of silent) {
    const { attributes, state } = known.get(id) ?? {}
    const isKnown = (key: string): boolean => (attributes ? !isDynamic(key, attributes) : key === 'name')
    const decidable = conditions.filter((one) => [...referencedNames(one)].every(isKnown))
    if (trust.isNodeRemoved?.(id) || !decidable.every((one) => matches(one, attributes ?? { Name: name }, runtime)))
      continue
    // A machine that certainly matches may only have been slow to answer.
    const isUp = state === 'alive' && decidable.length === conditions.length
    targets.push({ id, name, isUp, isEnrolled: attributes && attributes['Enrolled'] === true })
  }
  if (targets.length > 0)
    return targets.sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }))
  const machines = [...candidates, ...known.values()].map(({ attributes }) => attributes)
  const suggestion = suggestExpression(where, machines)
  const unknown = unknownNames(expression, machines)
    .map((one) => `${unknownNameText(one)}; `)
    .join('')
  throw new RoostError('NODE_NOT_FOUND', `no machine matches ${where}`, {
    hint: suggestion
      ? `did you mean \`${suggestion}\`?`
      : unknown + '`roost node attributes` lists what you can select by',
  })
}

function isDynamic(key: string, { Dynamic: labels }: Attributes): boolean {
  if (knownAttribute(resolvedName(key))?.dynamic) return true
  return Array.isArray(labels) && labels.some((label: string) => label.toLowerCase() === key)
}
