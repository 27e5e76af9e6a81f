import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { bytesText } from '../../../overlay/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import { HOME_NAME } from '../unit-directory.ts'
import { contentsOf, HOME_CACHES, HOME_CREDENTIALS } from '../results/index.ts'

/** Chooses what moves with a job from its temporary home directory. Names are relative to the unit's `tmp`. */

export interface HomeListing {
  readonly kept: readonly ResultEntry[]
  /** The entries that found no room, each with the reason. */
  readonly skipped: readonly string[]
}

/** Lists a unit's temporary home, if it has one. What does not fit is left out, largest top-level entry first. */
export async function listHome(tmp: string, bytesMax: number): Promise<HomeListing> {
  if (!lstatSync(join(tmp, HOME_NAME), { throwIfNoEntry: false })?.isDirectory()) return { kept: [], skipped: [] }
  const found = await contentsOf(tmp, HOME_NAME, (name) => !isSavedInHome(name))
  const entries = found.flatMap((entry) => {
    // This entry says that the listing was cut short.
    if (entry.name === '.') return [{ ...entry, name: HOME_NAME }]
    return isSavedInHome(entry.name) ? [entry] : []
  })
  const sizes = new Map<string, number>()
  for (const entry of entries)
    if (entry.type === 'file') sizes.set(topOf(entry), (sizes.get(topOf(entry)) ?? 0) + entry.bytes)
  const dropped = new Map<string, number>()
  let leftBytes = bytesMax
  for (const [top, bytes] of [...sizes].sort(([, one], [, other]) => one - other))
    if (bytes <= leftBytes) leftBytes -= bytes
    else dropped.set(top, bytes)
  return {
    kept: entries.filter((entry) => !dropped.has(topOf(entry))),
    skipped: [...dropped].map(([top, bytes]) => `${shownName(top)} (there is no room for its ${bytesText(bytes)})`),
  }
}

/** Returns whether an entry belongs in a snapshot. The home itself can only be a directory. */
export function isSavedInHome(name: string, type = 'directory'): boolean {
  if (name === HOME_NAME) return type === 'directory'
  const inside = name.slice(HOME_NAME.length + 1)
  return name.startsWith(`${HOME_NAME}/`) && !HOME_CACHES.test(inside) && !HOME_CREDENTIALS.test(inside)
}

/** Returns a name as the job's user would write it. */
export function shownName(name: string): string {
  return `~${name.slice(HOME_NAME.length)}`
}

function topOf({ name }: ResultEntry): string {
  return name.split('/', 2).join('/')
}
