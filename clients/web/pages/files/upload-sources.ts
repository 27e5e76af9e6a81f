// Turns what the user has chosen or dropped into uploads. A browser hides some of a folder's entries from the page, so
// those cannot be named, and each upload from a folder carries a caveat instead.
import { asApiError, refreshAll } from '../../lib/index.ts'
import { toast } from '../../ui/index.ts'
import { joinPath, namesOf, type Location } from './paths.ts'
import { findEntry, makeDirectory, uploadQueue } from './requests.ts'
import { requireUploadCount, type NewUpload, type Omission } from './upload-queue.ts'

const DROPPED_CAVEAT =
  'Browsers leave out symbolic links without saying so, and show pipes as empty files. `roost fs put -r` does neither.'
/** Chromium visits a directory only once, and loses its files if it finds a link to it first. */
const CHOSEN_CAVEAT =
  'Browsers leave parts of a chosen folder out without saying so: symbolic links and the folders that they point to, ' +
  'empty or unreadable folders, and names that are not UTF-8. They show pipes as empty files. For an exact copy, use `roost fs put -r`.'

interface Found {
  readonly files: NewUpload[]
  /** Each comes before its contents. */
  readonly directories: Location[]
  readonly omissions: Omission[]
}

export function uploadFiles(files: readonly File[], { volume, path }: Location): void {
  uploadQueue.add(files.map((file) => ({ volume, path: joinPath(path, file.name), file })))
}

/** Uploads the files of a folder that was chosen in the browser's dialog. */
export function uploadFolder(chosen: readonly File[], { volume, path: root }: Location): Promise<void> {
  const paths = new Set<string>()
  const files = chosen.map((file): NewUpload => {
    // Chromium turns a backslash into a slash in the path, but not in the name.
    const parents = namesOf(file.webkitRelativePath.slice(0, -file.name.length))
    for (let depth = 1; depth <= parents.length; depth++) paths.add(joinPath(root, ...parents.slice(0, depth)))
    return { volume, path: joinPath(root, ...parents, file.name), file }
  })
  return start({ files, directories: Array.from(paths, (path) => ({ volume, path })), omissions: [] }, CHOSEN_CAVEAT)
}

export async function uploadDropped({ items }: DataTransfer, root: Location): Promise<void> {
  const found: Found = { files: [], directories: [], omissions: [] }
  // The items are readable only until the first `await`.
  const dropped = Array.from(items).flatMap((item) => item.webkitGetAsEntry() ?? item.getAsFile() ?? [])
  for (const entry of dropped) await collect(entry, root, found)
  await start(found, found.directories.length > 0 ? DROPPED_CAVEAT : undefined)
}

async function start({ files, directories, omissions }: Found, caveat: string | undefined): Promise<void> {
  requireUploadCount(files.length + directories.length)
  for (const directory of directories)
    try {
      if ((await findEntry(directory))?.type !== 'directory') await makeDirectory(directory)
    } catch (thrown) {
      omissions.push({ ...directory, reason: `Cannot create this folder: ${asApiError(thrown).message}` })
    }
  if (files.length === 0) toast(`Found no files to upload. ${caveat ?? ''}`.replaceAll('`', ''), 'warning')
  uploadQueue.add(
    files.map((file) => ({ ...file, caveat })),
    omissions,
  )
  refreshAll()
}

async function collect(entry: FileSystemEntry | File, parent: Location, found: Found): Promise<void> {
  const { files, directories, omissions } = found
  requireUploadCount(files.length + directories.length + omissions.length)
  const location = { volume: parent.volume, path: joinPath(parent.path, entry.name) }
  const omit = (reason: string): undefined => void omissions.push({ ...location, reason })
  if (entry.name === '') return omit('The browser cannot read an entry of this folder, because its name is not UTF-8.')
  if (entry instanceof File || entry.isFile) {
    const file = await fileOf(entry).catch(() => omit('The browser cannot read this file.'))
    if (file) files.push({ ...location, file })
    return
  }
  const children = await childrenOf(entry as FileSystemDirectoryEntry).catch(() =>
    omit('The browser cannot read this folder.'),
  )
  if (!children) return
  directories.push(location)
  for (const child of children) await collect(child, location, found)
}

async function fileOf(entry: FileSystemEntry | File): Promise<File> {
  if (entry instanceof File) return entry
  return new Promise((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject))
}

async function childrenOf(directory: FileSystemDirectoryEntry): Promise<FileSystemEntry[]> {
  const reader = directory.createReader()
  const children: FileSystemEntry[] = []
  for (;;) {
    const batch = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject))
    if (batch.length === 0) return children
    children.push(...batch)
  }
}
