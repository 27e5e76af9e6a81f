import { createHash } from 'node:crypto'
import {
  createReadStream,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Flusher, mapDiskError } from '../../lib/common/disk/index.ts'
import { asRoostError, bytesText, RoostError } from '../../overlay/index.ts'

/** `ELEMENT-NUMBER-PLACE-SHA256`, without an element unless the job is an array. */
const ARCHIVE_NAME = /^(\d*)-(\d+)-(\d+)-([0-9a-f]{64})$/

/**
 * Converts each tar archive in `inputs/JOB/checkpoints/` to a snapshot in `saved/JOB/`, pinned by its number and place.
 * An archive is deleted only when its snapshot is on disk. A damaged one stays until its job's inputs are deleted.
 */
export async function storeCheckpointsAsSnapshots(dataDir: string): Promise<void> {
  for (const found of globSync('{.,left/*}/plugins/aem/inputs/*/checkpoints/*', { cwd: dataDir })) {
    const archive = join(dataDir, found)
    const [, element, number, place, sha256] = ARCHIVE_NAME.exec(basename(archive)) ?? []
    if (basename(archive).startsWith('new-')) rmSync(archive)
    if (sha256 === undefined || sha256 !== (await hashOf(archive))) continue
    const jobId = basename(join(archive, '../..')) + (element && `_${element}`)
    const store = join(archive, '../../../../saved', jobId, 'files')
    if (await convert(archive, store, `c${number}-${place}`)) rmSync(archive)
  }
}

async function hashOf(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const data of createReadStream(path)) hash.update(data)
  return hash.digest('hex')
}

/** Returns false if the archive is not that of a sandbox. Unless it succeeds, it removes the files that it has added. */
async function convert(archive: string, store: string, pin: string): Promise<boolean> {
  const { snapshotOf } = await import('./checkpoint-archive.ts')
  const [needed, added] = [new Set<string>(), new Set<string>()]
  const write = (data: Uint8Array, sha256: string): void => {
    const path = join(store, 'chunks', sha256[0]!, sha256)
    if (needed.has(path)) return
    needed.add(path)
    // An interrupted run may have left part of a chunk.
    if (existsSync(path) && readFileSync(path).equals(data)) return
    added.add(path)
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    writeFileSync(path, data, { mode: 0o600 })
  }
  try {
    const root = await snapshotOf(archive, write)
    const marker = join(store, 'uses', `${root}.${pin}`)
    mkdirSync(dirname(marker), { recursive: true, mode: 0o700 })
    writeFileSync(marker, '', { mode: 0o600 })
    const parents = ['uses', 'chunks', '.', '..', '../..', '../../..'].map((path) => join(store, path))
    await new Flusher().flush(new Set([...needed, ...[...needed].map(dirname), marker, ...parents]))
    return true
  } catch (thrown) {
    for (const path of added) rmSync(path, { force: true })
    const { code } = asRoostError(mapDiskError(thrown, store))
    if (/^(ARCHIVE_INVALID|MESSAGE_)/.test(code)) return false
    if (code !== 'DISK_FULL') throw thrown
    throw new RoostError('DISK_FULL', `the disk has no room to convert the checkpoint ${archive}`, {
      cause: thrown,
      hint: `free ${bytesText(statSync(archive).size)}, or delete that file to give up this copy; then start roost again`,
    })
  }
}
