import type { Purged, Undeleted, UndeleteRequest } from '../../../../xfs/protocol/index.ts'
import { api, ApiError, formatCount, plural } from '../../lib/index.ts'
import { toast } from '../../ui/index.ts'
import { displayName, volumeRoute } from './paths.ts'

/** Selects one entry of the trash, those that one deletion removed, or all at and below the path. */
export type TrashSelection = Pick<UndeleteRequest, 'path' | 'id' | 'remover'>

const NAMED_COUNT_MAX = 5
const RESTORE_FAILURES: Readonly<Record<string, string>> = {
  EEXIST: 'its name has been taken since; restoring it from the trash keeps both',
  ENOTDIR: 'a file has taken the place of its folder',
  ENOENT: 'it has left the trash',
  EACCES: 'permission denied',
  EPERM: 'it would be open to more members than before, or would displace an entry that is not yours',
  EDQUOT: "the volume's quota is used up",
}
const PURGE_FAILURES: Readonly<Record<string, string>> = {
  ENOENT: 'it has left the trash',
  EPERM: "only its owner and the volume's owner can purge it",
}

/** Restores entries and reports the outcome. It is a failure if fewer than `expectedCount` are found. */
export async function restore(volume: string, selection: TrashSelection, expectedCount: number): Promise<void> {
  const name = displayName(selection.path)
  const { restoredCount, movedAside, failures } = await api
    .post<Undeleted>(volumeRoute(volume, '/undelete'), selection)
    .catch((thrown: unknown) => explainAbsence(thrown, name))
  const goneCount = expectedCount - restoredCount - failures.length
  const problems = [
    ...failureLines(failures, RESTORE_FAILURES),
    ...(goneCount > 0 ? [`The trash no longer has ${plural(goneCount, 'item')}.`] : []),
  ]
  const moves = movedAside.map(({ path, to }) => `The current ${displayName(path)} is now ${displayName(to)}.`)
  if (problems.length > 0)
    toast(
      [`Could not restore ${restoredCount > 0 ? 'all of ' : ''}${name}`, ...problems, ...moves].join('\n'),
      'danger',
    )
  else toast([`Restored ${name}`, ...moves].join('\n'), moves.length > 0 ? 'warning' : 'success')
}

/** Deletes entries of the trash for good, and reports the outcome. */
export async function purge(volume: string, selection: TrashSelection): Promise<void> {
  const { purgedCount, failures } = await api
    .post<Purged>(volumeRoute(volume, '/purge'), { ...selection, isRecursive: true })
    .catch((thrown: unknown) => explainAbsence(thrown, displayName(selection.path)))
  if (failures.length === 0) return toast(`Purged ${plural(purgedCount, 'item')}`)
  const outcome = `Could not purge ${formatCount(failures.length)} of ${plural(purgedCount + failures.length, 'item')}`
  toast([outcome, ...failureLines(failures, PURGE_FAILURES)].join('\n'), 'danger')
}

function failureLines(failures: Undeleted['failures'], reasons: Readonly<Record<string, string>>): string[] {
  const named = failures.slice(0, NAMED_COUNT_MAX)
  const lines = named.map(({ path, code }) => `${displayName(path)}: ${reasons[code] ?? code}`)
  return failures.length > named.length ? [...lines, `and ${formatCount(failures.length - named.length)} more`] : lines
}

/** The daemon's own hint names options of the CLI. */
function explainAbsence(thrown: unknown, name: string): never {
  if (thrown instanceof ApiError && thrown.code === 'ENOENT') throw new Error(`The trash does not have ${name}.`)
  throw thrown
}
