import { posix } from 'node:path'
import { cellsOf, submittedIdOf, type Each } from '../protocol/index.ts'
import { signedJob } from './job-api.ts'
import type { ReadingContext } from './read-authorization.ts'
import { fetchItems } from './stored-inputs.ts'

/** The longest name, before the number that makes it unique. Even at four bytes for each, it fits every file system. */
const NAME_CHARS_MAX = 60

/** Returns the names of the directories for the items of one of the user's arrays, or undefined if it has only indexes. */
export async function fetchItemDirectories(context: ReadingContext, id: string): Promise<string[] | undefined> {
  const job = await signedJob(context, submittedIdOf(id))
  const items = await fetchItems(context, { id: job.id, job })
  return items && itemDirectoriesOf(items, job.description?.each)
}

/**
 * Names a directory after each item: `a` for the file `data/a.csv`, or `rate=0.1,seed=7` for a row. Items whose names
 * would be the same, even in another case, get their numbers after a `~`.
 */
export function itemDirectoriesOf(items: readonly string[], { files, columns }: Each = {}): string[] {
  const rowText = (item: string): string =>
    cellsOf(item, columns)
      .map((cell, at) => `${columns![at]}=${cell}`)
      .join(',')
  const stems = files && items.map((item) => safeName(posix.parse(item).name))
  const hasStems = stems !== undefined && repeatedIn(stems).size === 0
  const names = hasStems ? stems : items.map((item) => safeName(columns ? rowText(item) : item))
  const repeated = repeatedIn(names)
  return names.map((name, at) => (repeated.has(name.toLowerCase()) ? `${name}~${at + 1}` : name))
}

function safeName(text: string): string {
  const plain = text.normalize().replaceAll(/[^\p{L}\p{M}\p{N}.,=+@%-]+/gu, '_')
  return Array.from(plain)
    .slice(0, NAME_CHARS_MAX)
    .join('')
    .replace(/^\.|^$/, '_')
}

function repeatedIn(names: readonly string[]): Set<string> {
  const [seen, repeated] = [new Set<string>(), new Set<string>()]
  for (const name of names.map((one) => one.toLowerCase())) (seen.has(name) ? repeated : seen).add(name)
  return repeated
}
