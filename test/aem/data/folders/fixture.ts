import { createHash } from 'node:crypto'
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { HashCache, LocalSnapshot, selectFiles } from '../../../../aem/data/folders/scan/index.ts'
import { transfer, type Chunking } from '../../../../aem/data/folders/index.ts'
import { FolderStore, type FolderStoreOptions, type SnapshotName } from '../../../../aem/data/store/folder-store.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

/** Writes files, and directories for names that end with a slash. Returns the folder. */
export function folderWith(
  files: Readonly<Record<string, string | Uint8Array>>,
  root = realpathSync(temporaryDirectory()),
): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, `${name}x`)), { recursive: true })
    if (!name.endsWith('/')) writeFileSync(join(root, name), content)
  }
  return root
}

export function openStore(options: Partial<FolderStoreOptions> = {}, root = temporaryDirectory()): FolderStore {
  return new FolderStore(root, { bytesMax: Infinity, isUnfinished: () => false, wallMs: Date.now, ...options })
}

/** Stores a snapshot of a folder, and returns its name and the amount of content that was sent. */
export async function upload(
  store: FolderStore,
  folder: string,
  owner = 'owner',
  chunking: Chunking = 'fixed',
): Promise<SnapshotName & { sentBytes: number }> {
  const local = new LocalSnapshot(new HashCache(undefined, ''), { chunking })
  const { sha256 } = await local.take(await selectFiles([{ name: '.', file: folder }]))
  const sentBytes = await transfer(
    async (chunks) => chunks.map((chunk) => local.read(chunk)),
    store.sink({ owner, sha256 }),
  )
  return { owner, sha256, sentBytes }
}

/** Returns bytes that do not compress, and are the same for each seed. */
export function noise(bytes: number, seed = 0): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(String(seed)).digest()
}
