import { existsSync } from 'node:fs'
import { open, readdir, readFile, rm, truncate } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import {
  createFileAtomic,
  makePrivateDirectory,
  mapDiskError,
  RECOVERED_DIRECTORY,
  StateFile,
  syncDirectory,
  writeFileAtomic,
} from '../../lib/common/disk/index.ts'
import { asRoostError, RoostError, shape, type DefinedValue } from '../../overlay/index.ts'
import {
  branchHeader,
  branchRecord,
  mergedState,
  type BranchRecord,
  type BranchStorage,
  type DamagedWork,
  type MergedState,
  type RefusedFile,
  type StoredBranch,
  type StoredOfflineWork,
  type VolumeId,
} from '../protocol/index.ts'

const VERSION = 1
const JOURNAL = 'journal'
const DAMAGED = '.damaged'

const layout = shape.record({ version: shape.integer(), chunksCount: shape.optional(shape.integer()) })

/** Few nodes ever work offline. */
const loadJournals = (): Promise<typeof import('../mount/journal/index.ts')> => import('../mount/journal/index.ts')

/**
 * Stores branches in `offline/VOLUME-ID/journal`: a header, the chunks of the base, and then the commands, all framed
 * like a mount's journal. The file appears with its whole base, and grows only at its end.
 */
export class BranchFiles implements BranchStorage {
  readonly #dataDir: string
  readonly #directory: string
  /** Where the valid part of each journal ends. */
  readonly #sizes = new Map<VolumeId, number>()
  #damaged: DamagedWork[] = []

  /** `dataDir` is the plugin's directory. */
  constructor(dataDir: string) {
    this.#dataDir = dataDir
    this.#directory = resolve(dataDir, 'offline')
  }

  async load(): Promise<StoredOfflineWork> {
    const branches: StoredBranch[] = []
    const merged = new Map<VolumeId, MergedState>()
    const entries = existsSync(this.#directory) ? await readdir(this.#directory, { withFileTypes: true }) : []
    for (const { name: volume } of entries.filter((entry) => entry.isDirectory())) {
      const path = this.#pathOf(volume)
      try {
        if (existsSync(path)) branches.push(await this.#read(volume))
        const state = this.#mergedFileOf(volume).read()
        if (state) merged.set(volume, state)
      } catch (thrown) {
        const { message: reason, data } = asRoostError(thrown)
        this.#damaged.push({ volume, path: String(data?.['path'] ?? path), reason })
      }
      for (const name of await readdir(join(this.#directory, volume)))
        if (name.endsWith(DAMAGED))
          this.#damaged.push({
            volume,
            path: join(this.#directory, volume, name),
            reason: 'the changes after a damaged record are missing',
          })
    }
    return { branches, merged }
  }

  listDamaged(): readonly DamagedWork[] {
    this.#damaged = this.#damaged.filter(({ path }) => existsSync(path))
    return this.#damaged
  }

  async create({ header, base, records }: StoredBranch): Promise<void> {
    const { frameOf } = await loadJournals()
    const { volume } = header
    const path = this.#pathOf(volume)
    const values = [{ version: VERSION, chunksCount: base.length, ...header }, ...base, ...records]
    const bytes = Buffer.concat(values.map(frameOf))
    await this.#makeDirectory(volume)
    if (!(await createFileAtomic(path, bytes)))
      throw new RoostError('EROFS', `the volume is offline, and ${path} holds earlier changes that cannot be read`, {
        hint: 'see `roost doctor`',
      })
    this.#sizes.set(volume, bytes.length)
  }

  async append(volume: VolumeId, records: readonly BranchRecord[]): Promise<void> {
    const { frameOf } = await loadJournals()
    const [path, bytes] = [this.#pathOf(volume), Buffer.concat(records.map(frameOf))]
    const sizeBytes = this.#sizes.get(volume)
    if (sizeBytes === undefined) throw new RoostError('INTERNAL', `${path} is not open`)
    try {
      await using file = await open(path, 'r+')
      // A failed append may have left a part of itself.
      if ((await file.stat()).size > sizeBytes) await file.truncate(sizeBytes)
      for (let done = 0; done < bytes.length;)
        done += (await file.write(bytes, done, bytes.length - done, sizeBytes + done)).bytesWritten
      await file.datasync()
    } catch (error) {
      throw mapDiskError(error, path)
    }
    this.#sizes.set(volume, sizeBytes + bytes.length)
  }

  async remove(volume: VolumeId): Promise<void> {
    await rm(this.#pathOf(volume), { force: true })
    await syncDirectory(join(this.#directory, volume))
    this.#sizes.delete(volume)
  }

  saveMerged(volume: VolumeId, state: MergedState): Promise<void> {
    return this.#mergedFileOf(volume).write(state)
  }

  async recover({ id, parts, ...origin }: RefusedFile): Promise<void> {
    const { RecoveredFile } = await loadJournals()
    const directory = resolve(this.#dataDir, '../..', RECOVERED_DIRECTORY)
    await new RecoveredFile(directory, { ...origin, isAppend: false }, id).add(parts)
  }

  /** Reads a journal and cuts off what is invalid. If that is more than a torn tail, it first makes a copy. */
  async #read(volume: VolumeId): Promise<StoredBranch> {
    const { parseFrames } = await loadJournals()
    const path = this.#pathOf(volume)
    const bytes = await readFile(path)
    const { values, validBytes, isDamaged } = parseFrames(bytes)
    const { version, chunksCount = Infinity } = layout(values[0] ?? { version: VERSION }, 'header')
    if (version !== VERSION) throw new RoostError('CONFLICT', `a newer roost wrote it (version ${version})`)
    if (values.length <= chunksCount) throw new RoostError('STORE_FAILED', 'its copy of the catalog is damaged')
    const header = branchHeader(values[0], 'header')
    const records = values.slice(1 + chunksCount).map((value) => branchRecord(value, 'record'))
    if (isDamaged) await writeFileAtomic(`${path}.${header.sinceMs}-${validBytes}${DAMAGED}`, bytes)
    if (validBytes < bytes.length) await truncate(path, validBytes)
    this.#sizes.set(volume, validBytes)
    return { header, base: values.slice(1, 1 + chunksCount) as DefinedValue[], records }
  }

  async #makeDirectory(volume: VolumeId): Promise<void> {
    await makePrivateDirectory(join(this.#directory, volume))
    for (const parent of [this.#directory, this.#dataDir]) await syncDirectory(parent)
  }

  #pathOf(volume: VolumeId): string {
    return join(this.#directory, volume, JOURNAL)
  }

  #mergedFileOf(volume: VolumeId): StateFile<MergedState> {
    return new StateFile({
      path: join(this.#directory, volume, 'merged.json'),
      version: VERSION,
      parse: (value) => mergedState(value, 'state'),
      onDamage: { type: 'discard' },
    })
  }
}
