import {
  attributeOf,
  findUnknownNames,
  isAttributeName,
  knownAttribute,
  nearest,
  parseExpression,
  resolvedName,
  RoostError,
  unknownNames,
  unknownNameText,
} from '../../../../overlay/index.ts'
import { attributeText, sizeText } from '../../../../lib/terminal/index.ts'
import type { FindReply, FoundNode, QueryVocabulary } from '../../../api/index.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { shortIds } from '../../short-id.ts'
import type { Cell } from '../../table.ts'
import { machineCells } from '../nodes.ts'

type Machine = Omit<FoundNode, 'rank'> & { readonly rank?: number }

/** The headers of the default table that are not attributes. */
export const OWN_COLUMNS: readonly string[] = ['id', 'rank', 'free']

/** The columns of a table of machines: the default ones, or the name and the attributes picked with `--columns`. */
export class Columns {
  readonly headers: readonly string[]
  readonly #picked: readonly string[]

  constructor(picked: readonly string[], isRanked: boolean) {
    this.#picked = picked
    const keys = picked.map((name) => name.toLowerCase())
    this.headers =
      keys.length === 0
        ? ['id', 'name', ...(isRanked ? ['rank'] : []), 'cores', 'free', 'load', 'memory', 'os', 'arch']
        : [...(keys.includes('name') ? [] : ['name']), ...keys]
  }

  rowsOf(machines: readonly Machine[]): Record<string, Cell>[] {
    const short = shortIds(machines.map(({ id }) => id))
    return machines.map(({ id, name, rank = 0, attributes }) => {
      const usual: Record<string, Cell> = {
        id: short.get(id)!,
        name,
        rank,
        load: typeof attributes['Load'] === 'number' ? attributes['Load'].toFixed(2) : '',
        free: typeof attributes['FreeCores'] === 'number' ? attributes['FreeCores'] : '',
        ...machineCells(attributes),
      }
      const picked = this.#picked.flatMap((column) => {
        const value = attributeOf(attributes, column)
        const text = attributeText(column, value, sizeText)
        return value === undefined
          ? []
          : [[column.toLowerCase(), text === String(value) && typeof value === 'number' ? value : text]]
      })
      return { ...usual, ...Object.fromEntries(picked) }
    })
  }

  /** Keeps only the picked attributes, for JSON output. */
  narrow<Item extends Machine>(machine: Item): Item {
    if (this.#picked.length === 0) return machine
    const entries = this.#picked.map((name) => [
      knownAttribute(name)?.name ?? name,
      attributeOf(machine.attributes, name),
    ])
    return { ...machine, attributes: Object.fromEntries(entries) }
  }
}

/** Reports names that no machine has. For a standing query they are only a warning, since they may appear later. */
export async function checkAttributeNames(
  session: Session,
  flag: string,
  names: readonly string[],
  isWatching = false,
): Promise<void> {
  for (const name of names.filter((one) => !knownAttribute(resolvedName(one)))) {
    if (await isLabel(session, name)) continue
    const { attributes } = await get<QueryVocabulary>(session, '/machine-attributes')
    const guess = nearest(
      name,
      attributes.map((one) => one.name),
    )
    if (guess?.toLowerCase() === name.toLowerCase()) continue
    const message = `${flag}: no machine has the attribute ${name}`
    const hint = guess ? `did you mean ${guess}?` : '`roost node attributes` lists the attributes'
    if (!isWatching) throw new RoostError('USAGE', message, { hint })
    session.output.progress(`${message}; ${hint}`, 'warning')
  }
}

/** Warns about the attributes in an expression that no machine has. */
export async function warnOfUnknownNames(
  session: Session,
  text: string,
  prefix = '',
  extraNames: readonly string[] = [],
): Promise<void> {
  const expression = parseExpression(text)
  if (unknownNames(expression, []).length === 0) return
  // Not every caller that may search may also list the attributes, which only improve the suggestion.
  const vocabulary = await get<QueryVocabulary>(session, '/machine-attributes').catch(() => undefined)
  const unknown = await findUnknownNames(
    expression,
    {
      list: () => [],
      find: async (query, limits) => ({
        candidates: (await send<FindReply>(session, 'POST', '/find', { ...query, ...limits })).nodes,
      }),
    },
    { names: [...extraNames, ...(vocabulary?.attributes.map(({ name }) => name) ?? [])] },
  )
  for (const one of unknown) session.output.progress(prefix + unknownNameText(one), 'warning')
}

async function isLabel(session: Session, name: string): Promise<boolean> {
  if (!isAttributeName(name)) return false
  return (
    (await send<FindReply>(session, 'POST', '/find', { where: `'${name}' isnt undefined`, count: 1 })).nodes.length > 0
  )
}
