import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { itemOf, ITEMS_DIRECTORY } from '../../data/merge/index.ts'
import { Destination, type Journal, type Listing, type ResultSource } from '../../data/results/index.ts'
import { parseElementId } from '../../protocol/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { fetchItemDirectories, shortId } from '../../client/index.ts'
import { uploadFor } from './submit-directory.ts'

interface Results {
  readonly listing: Listing
  readonly source: ResultSource
}

/**
 * Keeps the items' directories current. A result gets into one only if elements wrote it differently, so a later sweep whose
 * elements agree would leave the earlier versions there. Each of those is therefore replaced with its element's new version.
 */
export async function withItemCopies(
  context: CommandContext,
  plan: ResultPlan,
  journal: Journal,
  { listing, source }: Results,
): Promise<Results> {
  if (!plan.folder || (!plan.isArray && !parseElementId(plan.id))) return { listing, source }
  const knownUntil = uploadFor(context.stateDir, plan)?.knownUntil ?? plan.submittedAtMs
  const folder = Destination.forReading(journal.directory)
  const ownNames = new Set(listing.entries.flatMap(({ entry }) => (entry.writtenAs === undefined ? entry.name : [])))
  // What a later sweep has put there stays.
  const earlier = journal
    .fileRecords()
    .filter(({ writtenAs = '', atMs, job }) => ownNames.has(writtenAs) && (atMs <= knownUntil || job === plan.id))
  const outdated = new Set(
    earlier.map(({ name }) => name).filter((name) => !ownNames.has(name) && folder.statsOf(name)),
  )
  if (outdated.size === 0) return { listing, source }
  const items = await fetchItemDirectories(context, plan.id).catch((thrown: unknown) => {
    const text = `${ITEMS_DIRECTORY}/ may have outdated results, because the items of job ${shortId(plan.id)} cannot be read`
    context.output.progress(`${text}: ${asRoostError(thrown).message}`, 'warning')
    return undefined
  })
  const originals = new Map<string, string>()
  const entries = listing.entries.flatMap((listed) => {
    const { base: _base, ...entry } = listed.entry
    const name = `${ITEMS_DIRECTORY}/${itemOf(listed.unit.unitId, items)}/${entry.name}`
    if (!outdated.has(name) || (entry.type !== 'file' && entry.type !== 'link')) return listed
    originals.set(`${listed.unit.unitId} ${name}`, entry.name)
    return [listed, { ...listed, entry: { ...entry, name, writtenAs: entry.name } }]
  })
  const read: ResultSource['read'] = ({ files, ...request }) =>
    source.read({
      ...request,
      files: files.map((file) => ({ ...file, name: originals.get(`${file.unitId} ${file.name}`) ?? file.name })),
    })
  return { listing: { ...listing, entries }, source: { list: (request) => source.list(request), read } }
}
