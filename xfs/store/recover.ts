import { join } from 'node:path'
import type { Disk } from './disk.ts'
import type { Layout, PackId } from './layout.ts'
import type { Change, ObjectEntry, ObjectIndex } from './object-index.ts'
import { objectHash } from './object-hash.ts'
import type { ObjectLocation } from './pack.ts'
import type { Packs } from './packs.ts'
import type { Space } from './space.ts'

/** How long quarantined data is kept for manual recovery. */
const DAMAGED_MS = 14 * 86_400_000

export interface RecoverDependencies {
  readonly disk: Disk
  readonly layout: Layout
  readonly index: ObjectIndex
  readonly packs: Packs
  readonly space: Space
  /** Returns the Unix time. */
  readonly nowMs: () => number
  /** Builds the index entry for a newly stored object. */
  readonly entryOf: (pack: PackId, location: ObjectLocation) => ObjectEntry
}

/**
 * Reconciles the index with the packs after any kind of shutdown. A pack that is missing from the index was never
 * acknowledged, or the index was lost. It is safe to adopt: its data was synced before the rename, and its directory is
 * synced here.
 */
export async function recover(dependencies: RecoverDependencies): Promise<void> {
  const { disk, layout, index, packs, space } = dependencies
  for (const name of await disk.list(layout.incoming)) await disk.remove(join(layout.incoming, name))
  await expireQuarantined(dependencies)
  const unusedLogs = await packs.appends.load()
  /** The packs that are new or have grown, with the size that the index knows. */
  const unknown = new Map<PackId, number>()
  const gone = new Set<PackId>()
  for (const directory of new Set([...(await disk.list(layout.packs)), ...(await index.directories())])) {
    const files = new Set((await disk.list(join(layout.packs, directory))).map((file) => `${directory}/${file}`))
    for (const pack of files) unusedLogs.delete(pack)
    for await (const [pack, { fileBytes }] of index.packs(directory))
      if (!files.delete(pack)) gone.add(pack)
      else if (packs.appends.has(pack) && (await disk.sizeOf(layout.pack(pack))) > fileBytes)
        unknown.set(pack, fileBytes)
      else space.add(fileBytes)
    if (files.size > 0) await disk.sync(join(layout.packs, directory))
    for (const pack of files) unknown.set(pack, 0)
  }
  if (gone.size > 0) await forget(gone, dependencies)
  for (const [pack, knownBytes] of unknown) await adopt(pack, knownBytes, dependencies)
  for (const pack of unusedLogs) await packs.appends.remove(pack)
}

/** Deletes expired quarantined files, and counts the rest as used space. */
async function expireQuarantined({ disk, layout, space, nowMs }: RecoverDependencies): Promise<void> {
  for (const name of await disk.list(layout.damaged)) {
    const path = join(layout.damaged, name)
    if (nowMs() - Number.parseInt(name, 10) > DAMAGED_MS) await disk.remove(path)
    else space.add(await disk.sizeOf(path))
  }
}

/** Removes the index entries of packs that no longer exist. */
async function forget(gone: ReadonlySet<PackId>, { index }: RecoverDependencies): Promise<void> {
  const changes: Change[] = []
  for await (const [name, { pack }] of index.objects()) if (gone.has(pack)) changes.push([name, undefined])
  await index.change(changes)
}

async function adopt(pack: PackId, knownBytes: number, dependencies: RecoverDependencies): Promise<void> {
  const { disk, layout, packs, space, nowMs, entryOf } = dependencies
  const fileBytes = await disk.sizeOf(layout.pack(pack))
  space.add(fileBytes)
  // An interrupted append may not have been synced.
  if (packs.appends.has(pack)) await disk.append(layout.pack(pack), new Uint8Array())
  const locations = await packs.list(pack)
  if (locations === undefined && knownBytes === 0) {
    await disk.rename(layout.pack(pack), join(layout.damaged, `${nowMs()}.${pack.replace('/', '-')}`))
    return
  }
  const changes: Change[] = []
  for (const location of locations ?? [])
    if (location.from + location.bytesCount > knownBytes && !(await hasIntactCopy(location, dependencies)))
      changes.push([location.name, { ...entryOf(pack, location), verifiedMs: 0 }])
  await packs.change(changes, { added: { pack, fileBytes, hasGrown: knownBytes > 0 } })
}

/**
 * Reports whether another pack has an intact copy. An object can be in two packs if it was stored again after
 * corruption.
 */
async function hasIntactCopy({ name }: ObjectLocation, { index, packs }: RecoverDependencies): Promise<boolean> {
  const entry = await index.get(name)
  const bytes = entry && (await packs.read(entry))
  return bytes !== undefined && objectHash(bytes) === name.hash
}
