import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { withLogin } from '../../../lib/http/index.ts'
import type { FileServer, SentFile, ServerAccess } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { displayName, temporaryBeside } from '../../copy/index.ts'
import { safeName } from '../../protocol/index.ts'
import { pathOf, schemeOf } from './location.ts'
import { DiskSite, openSiteWith, requireOrdinary, type Site } from './sites/index.ts'

/** Offers the site of a URL to other plugins, which use it to stage the files of jobs. */
export async function connectToServer(url: string, access: ServerAccess): Promise<FileServer> {
  if (/^ftp:/i.test(url)) return new (await import('./ftp-connection.ts')).FtpConnection(url, access)
  const site = await openSiteWith(url, access)
  const isWeb = schemeOf({ url }) === 'web'
  return {
    pathOf: (other) => (isWeb ? withLogin(other, access) : pathOf({ url: other })),
    async *below(path, onSkipped = () => {}) {
      const entry = await site.lookup(path)
      if (!entry) throw new RoostError('ENOENT', 'no such file or directory')
      requireOrdinary(entry, path)
      if (entry.type === 'directory') yield* walk(site, path, '', onSkipped)
      else yield { name: '', isDirectory: false }
    },
    async open(path) {
      const { sizeBytes, bytes } = await site.open(path, new AbortController().signal)
      if (sizeBytes === undefined) throw new RoostError('TRANSFER_FAILED', 'the server does not report file sizes')
      // A tag that never repeats makes an interrupted reader start again from the first byte.
      return { sizeBytes, tag: randomUUID(), read: () => bytes }
    },
    write: (path, file) =>
      isWeb ? site.write(path, file.bytes, { ...file, temporaryPath: path }) : writeFile(site, path, file),
    close: () => site.close(),
  }
}

export async function writeLocalFile(url: string, file: SentFile): Promise<void> {
  await writeFile(new DiskSite(), pathOf({ url }), file)
}

async function* walk(
  site: Site,
  root: string,
  prefix: string,
  onSkipped: (name: string, reason: string) => void,
): ReturnType<FileServer['below']> {
  for await (const entry of site.list(posix.join(root, prefix))) {
    const name = prefix + safeName(entry.name)
    if (!name.isWellFormed()) throw new RoostError('EINVAL', `the name ${displayName(name)} is not valid UTF-8`)
    if (entry.type === 'directory') {
      yield { name, isDirectory: true }
      yield* walk(site, root, `${name}/`, onSkipped)
    } else if (entry.type === 'file' || (await site.lookup(posix.join(root, name)))?.type === 'file')
      yield { name, isDirectory: false }
    else onSkipped(name, 'it is neither a file nor a link to one')
  }
}

async function writeFile(site: Site, path: string, { bytes, ...options }: SentFile): Promise<void> {
  const directory = posix.dirname(path)
  await makeDirectories(site, directory)
  requireOrdinary(await site.lookup(path), path)
  const temporaryPath = temporaryBeside(path)
  try {
    await site.write(path, bytes, { ...options, temporaryPath })
  } catch (thrown) {
    await site.discard(temporaryPath).catch(() => {})
    throw thrown
  }
}

async function makeDirectories(site: Site, path: string): Promise<void> {
  if (path === '/' || (await site.lookup(path))) return
  await makeDirectories(site, posix.dirname(path))
  await site.makeDirectory(path, 0o755).catch(async (thrown: unknown) => {
    // Another element of the same array may have created it.
    if (!(await site.lookup(path))) throw thrown
  })
}
