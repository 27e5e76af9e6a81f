import { lstatSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { mainFileOf } from '../../../overlay/index.ts'
import { parentOf } from '../folders/index.ts'
import { listResults, type Listing, type ResultSource, type ResultUnit } from './listing.ts'

/**
 * Lists all results of a unit for a download to `directory`. Hashes only serve to compare results with what is there
 * already, and make the unit's node read every file before it sends the first. So they are requested only if a name
 * is taken.
 */
export async function listForDownload(source: ResultSource, unit: ResultUnit, directory: string): Promise<Listing> {
  const listing = await listResults(source, [unit], {})
  return needsHashes(listing, directory) ? listResults(source, [unit], { hashes: true }) : listing
}

function needsHashes({ entries }: Listing, directory: string): boolean {
  if (entries.every(({ entry }) => entry.type !== 'file' || entry.isOmitted || entry.sha256 !== undefined)) return false
  const directories = new Map<string, boolean>()
  const isDirectory = (name: string): boolean => {
    const known = directories.get(name) ?? statSync(join(directory, name), OPTIONAL)?.isDirectory() ?? false
    directories.set(name, known)
    return known
  }
  const exists = (name: string): boolean =>
    isDirectory(parentOf(name)) && lstatSync(join(directory, name), OPTIONAL) !== undefined
  try {
    return entries.some(({ entry: { type, name } }) => {
      if (type === 'directory') return exists(name) && !isDirectory(name)
      if (type !== 'file' && type !== 'link') return false
      // A database is merged as a whole, even if only its log has changed.
      return exists(name) || (mainFileOf(name) !== name && exists(mainFileOf(name)))
    })
  } catch {
    // The download reports the names that it cannot use.
    return true
  }
}

const OPTIONAL = { throwIfNoEntry: false } as const
