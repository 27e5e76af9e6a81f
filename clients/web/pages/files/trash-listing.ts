import type { TrashPage } from '../../../../xfs/service/index.ts'
import { LISTED_COUNT_MAX } from './listing.ts'

type TrashEntry = TrashPage['entries'][number]

/** An entry of the trash. A folder's row also stands for the contents that were deleted with it. */
export interface TrashRow extends TrashEntry {
  contentsCount: number
  /** Whether its contents may continue on the next page. */
  readonly isPartial: boolean
}

export interface TrashListing {
  readonly rows: readonly TrashRow[]
  readonly next: string | undefined
}

/** Lists the trash at and below `top`, starting at the `next` of an earlier listing. */
export async function readTrash(
  readPage: (from: string) => Promise<TrashPage>,
  { top, from }: { readonly top: string; readonly from: string },
): Promise<TrashListing> {
  const entries: TrashEntry[] = []
  let next: string | undefined = from
  while (next !== undefined && entries.length < LISTED_COUNT_MAX) {
    const page: TrashPage = await readPage(next)
    entries.push(...page.entries)
    next = page.next
  }
  const lastPath = next === undefined ? undefined : entries.at(-1)?.path
  const rows: TrashRow[] = []
  // These keys are a remover and a path. Restoring or purging by remover takes its newest entry of each path.
  const seen = new Set<string>()
  const folders = new Map<string, TrashRow>()
  for (const entry of entries) {
    const { path, type, remover, sizeBytes } = entry
    if (path === top && type === 'directory') continue
    const key = `${remover}${path}`
    const isNewest = Boolean(remover) && !seen.has(key)
    seen.add(key)
    const ancestors = isNewest ? Array.from(key.matchAll(/\//g), ({ index }) => key.slice(0, index)) : []
    const [folder] = ancestors.flatMap((ancestor) => folders.get(ancestor) ?? [])
    if (folder) {
      folder.contentsCount++
      folder.sizeBytes += sizeBytes
      continue
    }
    const isFolder = isNewest && type === 'directory'
    // The character 0 follows the slash.
    const row = { ...entry, contentsCount: 0, isPartial: isFolder && lastPath !== undefined && lastPath < `${path}0` }
    if (isFolder) folders.set(key, row)
    rows.push(row)
  }
  return { rows, next }
}
