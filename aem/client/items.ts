import { existsSync, statSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import {
  ELEMENTS_COUNT_MAX,
  cellsOf,
  eachField,
  indexesOf,
  indexesText,
  ITEM_SEPARATOR,
  ITEMS_INPUT,
  mergeFields,
  readDescription,
  type Each,
  type JobDescription,
  type JobFields,
} from '../protocol/index.ts'
import type { EarlyItems, InputSource } from './job-inputs.ts'
import type { ItemList } from './item-files.ts'
import { matchPaths } from '../data/disk/index.ts'

/** The longest label of a row or command. */
const LABEL_CHARS_MAX = 60
/** How many patterns a description records. A shell may have expanded one into thousands. */
const PATTERNS_KEPT_MAX = 8

/** Stands in for items that do not exist yet. An array that is submitted with it can only be cancelled. */
export const UNLISTED_ITEM = 'roost-unlisted'

/** A job's fields with `each` turned into an array, and the inputs that this adds. */
export interface Expanded {
  readonly raw: JobFields
  readonly inputs: readonly InputSource[]
  /** The items as they are shown. */
  readonly items?: readonly string[] | undefined
  readonly notes?: readonly string[] | undefined
}

/** What decides when a job's items are listed. */
export interface ItemTiming {
  /** Default: whether the job has `after` or `singleton`. */
  readonly hasDependencies?: boolean
  /** Whether the command waits for the job anyway. */
  readonly isAwaited?: boolean
}

/**
 * Expands `each`, whose paths are relative to `directory`. `known` replaces the items that it would find. If dependencies
 * can change them, and the job is awaited or has none yet, the items are provisional, and the caller must see to `relistItems`.
 */
export async function expandItems(
  raw: JobFields,
  directory: string,
  known?: ItemList,
  { hasDependencies = Boolean(raw['after'] || raw['singleton']), isAwaited = false }: ItemTiming = {},
): Promise<Expanded> {
  const each = raw['each'] === undefined ? undefined : readEachAndArray(raw).each
  if (!each) return { raw, inputs: [] }
  if (known && (each.table === undefined) !== (known.columns === undefined))
    throw new RoostError('USAGE', '`each.table` needs rows, and other kinds of `each` need plain items')
  if (known || !hasDependencies || isFixed(each, directory))
    return withItems(raw, each, directory, known ?? (await listItems(each, directory)))
  const early = { each, array: raw['array'], isMissing: false }
  try {
    return withItems(raw, each, directory, await listItems(each, directory), isAwaited ? early : undefined)
  } catch (thrown) {
    if (!isAwaited && !lacksItems(each, directory)) throw thrown
    // If the error remains, `relistItems` throws it.
    const { ownInput: _, ...source } = each
    return withItems(
      { ...raw, array: '1' },
      source,
      directory,
      { items: [UNLISTED_ITEM] },
      { ...early, isMissing: true },
    )
  }
}

export function earlyItemsOf({ inputs }: Pick<Expanded, 'inputs'>): EarlyItems | undefined {
  return inputs.find(({ early }) => early)?.early
}

/** Replaces provisional items with those that the job's folder has now. */
export async function relistItems<Job extends Expanded>(
  job: Job,
  { each, array }: EarlyItems,
  timing: ItemTiming = { hasDependencies: false },
): Promise<Job> {
  const { array: _, ...fields } = job.raw
  const { stage, each: { argumentsCount } = {} } = readDescription(job.raw)
  const source = eachField({ ...each, ...(argumentsCount !== undefined && { argumentsCount }) })
  const raw = { ...fields, each: source, ...(array !== undefined && { array }) }
  const expanded = await expandItems(raw, stage.directory!, undefined, timing)
  const others = job.inputs.filter(({ isItem, early }) => !isItem && !early)
  return { ...job, ...expanded, inputs: [...others, ...expanded.inputs] }
}

function readEachAndArray({ each, array }: JobFields): Pick<JobDescription, 'each' | 'array'> {
  return readDescription({ run: Object.hasOwn(Object(each), 'commands') ? undefined : 'true', each, array })
}

/** Returns whether no job can change the items: they are names instead of patterns, or are listed outside the folder. */
function isFixed(each: Each, directory: string): boolean {
  const file = itemFileOf(each)
  if (file === undefined) return each.files!.every((name) => existsSync(resolve(directory, name)))
  const path = resolve(directory, file)
  return file === '-' || nameIn(directory, file) === undefined || (existsSync(path) && !statSync(path).isFile())
}

/** Returns whether a pattern matches nothing, or the file of items is missing or empty. */
function lacksItems(each: Each, directory: string): boolean {
  const file = itemFileOf(each)
  const path = (name: string): string => resolve(directory, name)
  if (file !== undefined) return !existsSync(path(file)) || statSync(path(file)).size === 0
  return each.files!.some((pattern) => !existsSync(path(pattern)) && matchPaths(pattern, directory).length === 0)
}

function withItems(
  raw: JobFields,
  each: Each,
  directory: string,
  { items, columns, notes }: ItemList,
  early?: EarlyItems,
): Expanded {
  const { array } = readEachAndArray(raw)
  const { files, commands, ownInput } = each
  const expanded = {
    ...each,
    ...(files && files.length > PATTERNS_KEPT_MAX && { files: [] }),
    ...(columns && { columns }),
  }
  const fields = {
    ...(commands !== undefined && { name: raw['name'] ?? 'commands' }),
    each: eachField(expanded),
    array: arrayFor(items.length, array),
  }
  const cells = commands === undefined ? items.flatMap((item) => cellsOf(item, columns)) : []
  const present = [...new Set(cells.flatMap((cell) => nameIn(directory, cell) ?? []))]
    .map((name) => ({ name, file: resolve(directory, name), isItem: true, isImplied: true }))
    .filter(({ file }) => existsSync(file))
  if (ownInput && present.length === 0)
    throw new RoostError('USAGE', `no item names a file in ${directory}, so no element has an input of its own`, {
      hint: 'write paths relative to that folder, or leave out --own-input',
    })
  // Files that are items are sent even if they are ignored.
  const named = present.filter(({ file }) => files || statSync(file).isFile())
  const list = { name: ITEMS_INPUT, file: 'the list of items', bytes: Buffer.from(items.join(ITEM_SEPARATOR)) }
  const stage = (raw['stage'] ?? {}) as JobFields
  return {
    raw: mergeFields(raw, { ...fields, stage: { directory, here: stage['here'] || true } }),
    inputs: [...named, { ...list, ...(early && { early }) }],
    items: itemLabels(items, expanded),
    notes,
  }
}

/** Returns the text by which each item is shown, such as `rate=0.1 seed=7` for a row. */
export function itemLabels(
  items: readonly string[],
  { columns, commands }: Each = {},
  charsMax = LABEL_CHARS_MAX,
): readonly string[] {
  if (!columns && commands === undefined) return items
  return items.map((item) => {
    const words = cellsOf(item, columns).map((cell, at) => (columns ? `${columns[at]}=${cell}` : cell))
    const label = words.join(' ').replaceAll(/\s+/g, ' ')
    return label.length > charsMax ? `${label.slice(0, charsMax - 3)}...` : label
  })
}

/** Returns the file that lists the items, unless they are the matches of patterns. */
export function itemFileOf({ lines, table, commands }: Each = {}): string | undefined {
  return lines ?? table ?? commands
}

/** Lists the matching files in natural order, or the lines, commands or rows that are not blank. */
export async function listItems(each: Each, directory: string): Promise<ItemList> {
  const file = itemFileOf(each)
  const list =
    file === undefined
      ? { items: [...new Set(each.files?.flatMap((pattern) => matchesOf(pattern, directory)))] }
      : await (await import('./item-files.ts')).readItemFile(file, each, directory)
  const { items } = list
  if (items.length === 0) throw new RoostError('USAGE', 'there is nothing to run: `each` is empty')
  if (items.length > ELEMENTS_COUNT_MAX)
    throw new RoostError(
      'USAGE',
      `there are ${items.length} items, but an array can have at most ${ELEMENTS_COUNT_MAX}`,
      {
        hint: 'split them over several jobs, or let each item be a directory or a batch of inputs',
      },
    )
  return list
}

/** Returns the array over all items, or over those that the user's own `array` selects. */
function arrayFor(count: number, array: JobDescription['array']): string {
  if (!array) return `1-${count}`
  const all = indexesOf(array)
  const chosen = all.filter((index) => index <= count)
  if (chosen.length === 0 || chosen[0] === 0)
    throw new RoostError('USAGE', `array ${array.indexes}: the items are numbered from 1 to ${count}`)
  return `${chosen.length === all.length ? array.indexes : indexesText(chosen)}${array.atOnce ? `%${array.atOnce}` : ''}`
}

function matchesOf(pattern: string, directory: string): readonly string[] {
  // A name that the shell has already expanded may contain brackets or stars.
  const isName = pattern !== '' && existsSync(resolve(directory, pattern))
  const paths = isName
    ? [pattern]
    : matchPaths(pattern, directory).toSorted(new Intl.Collator('en', { numeric: true }).compare)
  if (paths.length === 0)
    throw new RoostError('FILE_UNREADABLE', `no file matches ${pattern} in ${directory}`, {
      hint: 'check the pattern; for items that are not files, use --each-line',
    })
  return paths.map((path) => {
    const name = nameIn(directory, path)
    if (name === undefined)
      throw new RoostError('USAGE', `${path} is not inside ${directory}, the folder that is sent`, {
        hint: 'run the command from a folder that contains it; for paths that the nodes have, use --each-line',
      })
    if (!existsSync(resolve(directory, name)))
      throw new RoostError('FILE_UNREADABLE', `${name} is a broken link, or its name is not UTF-8`, {
        hint: 'rename or remove it',
      })
    // A program would take the name for an option.
    return name.startsWith('-') ? `./${name}` : name
  })
}

function nameIn(directory: string, path: string): string | undefined {
  const name = relative(directory, resolve(directory, path))
  return name === '' || name.split('/')[0] === '..' ? undefined : name
}
