import { attributeOf, type Attributes, type AttributeValue } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import type { FieldReader } from './fields/index.ts'

/** A job's topology constraint. A node's *place* is its value of an attribute such as `Site`. */
export interface Arrangement {
  /** The attribute over whose values the nodes are spread. `pack` uses as few values as possible instead. */
  readonly spread?: string
  readonly pack?: string
  /**
   * The minimum number of distinct attribute values, such as sites, among the job's nodes. Like `placesMax`, it is a
   * hard limit: the job waits until it can be met.
   */
  readonly placesMin?: number
  readonly placesMax?: number
}

const ATTRIBUTE_CHARS_MAX = 100

/** Parses `spread` and `pack`. Returns undefined if neither is set. */
export function readArrangement(fields: FieldReader): Arrangement | undefined {
  const spread = readPlaces(fields, 'spread', 'min')
  const pack = readPlaces(fields, 'pack', 'max')
  if (spread && pack) throw fields.fault(['pack'], '`spread` and `pack` cannot be combined')
  if (spread) return { spread: spread.by, ...(spread.count !== undefined && { placesMin: spread.count }) }
  return pack && { pack: pack.by, ...(pack.count !== undefined && { placesMax: pack.count }) }
}

/** Parses `Site` or `{ by: Site, min: 3 }`. */
function readPlaces(
  fields: FieldReader,
  name: string,
  bound: 'min' | 'max',
): { readonly by: string; readonly count?: number | undefined } | undefined {
  const value = fields.take(name)
  if (typeof value !== 'object' || value === null) {
    const by = fields.text(name, ATTRIBUTE_CHARS_MAX)
    return by === undefined ? undefined : { by }
  }
  const table = fields.table(name)!
  const by = table.text('by', ATTRIBUTE_CHARS_MAX)
  const count = table.count(bound, NODES_MAX)
  table.refuseOthers({})
  if (by === undefined) throw fields.fault([name], `expected an attribute name or \`{ by: Site, ${bound}: 1 }\``)
  return { by, count }
}

/**
 * Orders candidates for a job that needs `count` nodes in addition to `beside`. The sort is stable. Any `count` nodes
 * of the result satisfy the limit on distinct values of the `spread` or `pack` attribute; if that is impossible, fewer
 * are returned. Nodes without the attribute count as one more value, and are excluded if there is a limit.
 */
export function arranged<Node extends Placed>(
  nodes: readonly Node[],
  count: number,
  how: Arrangement,
  beside: readonly Placed[] = [],
): readonly Node[] {
  const { spread, pack, placesMin, placesMax } = how
  const name = spread ?? pack
  if (name === undefined) return nodes
  const placeOf = placeBy(name)
  const taken = Map.groupBy(beside, placeOf)
  const isBound = placesMin !== undefined || placesMax !== undefined
  const places = [...Map.groupBy(nodes, placeOf)].filter(([place]) => place !== undefined || !isBound)
  if (pack !== undefined) return packed(places, { count, taken, placesMax })
  const inTurn = places
    .flatMap(([place, there]) => there.map((node, turn) => ({ node, turn: turn + (taken.get(place)?.length ?? 0) })))
    .toSorted((one, other) => one.turn - other.turn)
    .map(({ node }) => node)
  if (placesMin === undefined) return inTurn
  const chosen = inTurn.slice(0, count)
  return new Set([...beside, ...chosen].map(placeOf)).size >= placesMin ? chosen : []
}

type Place = AttributeValue | undefined

/**
 * Orders nodes for `pack`, given their groups by attribute value. Prefers the groups that the job already uses, then
 * the smallest group that is large enough, which leaves large ones to other jobs.
 */
function packed<Node>(
  places: readonly (readonly [Place, readonly Node[]])[],
  {
    count,
    taken,
    placesMax = Infinity,
  }: { count: number; taken: ReadonlyMap<Place, unknown>; placesMax?: number | undefined },
): readonly Node[] {
  const isEnough = (there: readonly Node[]): boolean => there.length >= count
  const others = places
    .filter(([place]) => !taken.has(place))
    .toSorted(([, one], [, other]) =>
      isEnough(one) && isEnough(other) ? one.length - other.length : other.length - one.length,
    )
  const open = [
    ...places.filter(([place]) => taken.has(place)),
    ...others.slice(0, Math.max(0, placesMax - taken.size)),
  ]
  return open.flatMap(([, there]) => there)
}

/** Explains why the nodes cannot be arranged: `no 3 of them have the same Site (2 in oslo, 2 in rome)`. */
export function unarrangedText(nodes: readonly Placed[], count: number, how: Arrangement): string {
  const { spread, pack, placesMin, placesMax } = how
  const name = (spread ?? pack)!
  const bound = placesMin === undefined ? `at most ${placesMax}` : `at least ${placesMin}`
  const wanted = placesMax === 1 ? `the same ${name}` : `${bound} different values of ${name}`
  const there = [...Map.groupBy(nodes, placeBy(name))]
    .toSorted(([, one], [, other]) => other.length - one.length)
    .map(([place, { length }]) => `${length} ${place === undefined ? 'without one' : `in ${String(place)}`}`)
  const shown = there.slice(0, PLACES_SHOWN_MAX)
  const more = there.length > shown.length ? ', ...' : ''
  return `${count === 1 ? 'none' : `no ${count}`} of them have ${wanted} (${shown.join(', ')}${more})`
}

const PLACES_SHOWN_MAX = 4

function placeBy(name: string): (node: Placed) => Place {
  return ({ attributes }) => attributeOf(attributes, name)
}

export interface Placed {
  readonly attributes: Attributes
}
