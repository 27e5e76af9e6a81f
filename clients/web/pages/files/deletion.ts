import type { RemovalStep } from '../../../../xfs/protocol/index.ts'
import type { FoundFiles, VolumeReport } from '../../../../xfs/service/index.ts'
import { api, asApiError, formatBytes, formatDuration, plural } from '../../lib/index.ts'
import { confirm, toast } from '../../ui/index.ts'
import { displayName, namesOf, volumeRoute, type Location } from './paths.ts'
import { restore } from './trash-actions.ts'

/** Counting a folder's contents stops here, so that the question does not take long to appear. */
const COUNTED_MAX = 10_000

/** Deletes a file or a whole folder after a confirmation, and offers to undo that. */
export async function deleteEntry(location: Location, isDirectory: boolean): Promise<void> {
  const { volume, path } = location
  const name = displayName(namesOf(path).at(-1) ?? volume)
  const [{ trashMs }, contents] = await Promise.all([
    api.get<VolumeReport>(volumeRoute(volume)),
    isDirectory && describeContents(location),
  ])
  const fate = trashMs
    ? `It goes to the volume's trash, which keeps it for up to ${formatDuration(trashMs)}.`
    : 'This volume has no trash, so this cannot be undone.'
  const message = contents ? `${contents} ${fate}` : fate
  if (!(await confirm({ title: `Delete ${name}?`, message, confirmLabel: 'Delete', danger: true }))) return

  const request = { path, remover: 1 + Math.floor(Math.random() * 2 ** 47) }
  let removedCount = 0
  const undo = trashMs ? { label: 'Undo', run: () => restore(volume, request, removedCount) } : undefined
  if (!isDirectory) {
    // This fails if a folder has taken the file's place since the user saw it.
    await api.post(volumeRoute(volume, '/changes'), { type: 'remove', isDirectory, ...request })
    removedCount = 1
    return toast(`Deleted ${name}`, 'success', undo)
  }
  try {
    for (;;) {
      const step = await api.post<RemovalStep>(volumeRoute(volume, '/removals'), request)
      removedCount += step.removedCount
      if (step.isDone) return toast(`Deleted ${name}`, 'success', undo)
      toast(`Deleting ${name}…`, 'info')
    }
  } catch (thrown) {
    const reason = displayName(asApiError(thrown).message)
    toast(`Could not delete ${name}: ${reason}\nSome of its contents may have been deleted.`, 'danger', undo)
  }
}

async function describeContents({ volume, path }: Location): Promise<string> {
  const entries: FoundFiles['found'] = []
  let closedCount = 0
  let after: string | undefined = ''
  while (after !== undefined && entries.length < COUNTED_MAX) {
    const page: FoundFiles = await api.get(volumeRoute(volume, '/found'), { query: { path, where: 'true', after } })
    entries.push(...page.found)
    closedCount += page.closedCount
    after = page.next
  }
  if (entries.length === 0 && closedCount === 0) return 'This folder is empty.'
  const files = entries.filter(({ type }) => type !== 'directory')
  const size = formatBytes(files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0))
  const folders = entries.length > files.length ? ` and ${plural(entries.length - files.length, 'folder')}` : ''
  const bound = after === undefined && closedCount === 0 ? '' : 'at least '
  const closed = closedCount > 0 ? ` You cannot look into ${plural(closedCount, 'folder')}.` : ''
  return `This folder holds ${bound}${plural(files.length, 'file')} (${size})${folders}.${closed}`
}
