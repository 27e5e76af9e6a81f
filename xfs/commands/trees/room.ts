import { statSync } from 'node:fs'
import { errorFromRecord } from '../../../overlay/index.ts'
import {
  Failures,
  TreeCopy,
  type CopyRules,
  type FileCopier,
  type Placement,
  type TreeEntry,
} from '../../copy/index.ts'
import { OBJECT_BYTES_MAX } from '../../protocol/index.ts'
import type { Writable } from '../../service/index.ts'
import type { VolumeTree } from './volume-tree.ts'

/** An upload is added up once it has more bytes or files than this to send, so that a small change costs no second scan. */
const UNCHECKED_BYTES_MAX = 8 * 1_048_576
const UNCHECKED_COUNT_MAX = 50

const SILENT: CopyRules['tally'] = { file() {}, skip() {}, warn() {} }

/** Makes an upload fail before it sends much, unless all of `tops` can fit in the volume. */
export function withRoomCheck(
  copier: FileCopier,
  volume: VolumeTree,
  rules: Pick<CopyRules, 'replaces' | 'isExcluded'>,
  tops: () => Promise<readonly Placement[]>,
): FileCopier {
  let [uncheckedBytes, filesCount] = [0, 0]
  let checking: Promise<void> | undefined
  const check = async (): Promise<void> => {
    const { sizeBytes, dataBytes } = await measure(copier, rules, tops)
    // The first files may arrive after the scan, and would then count twice.
    await requireRoom(volume, { sizeBytes: sizeBytes - uncheckedBytes, dataBytes: dataBytes - uncheckedBytes })
  }
  return {
    ...copier,
    async copy(source, path, mode) {
      filesCount++
      const isLittle = filesCount <= UNCHECKED_COUNT_MAX && uncheckedBytes + source.sizeBytes <= UNCHECKED_BYTES_MAX
      if (!checking && isLittle) uncheckedBytes += source.sizeBytes
      else await (checking ??= check())
      return copier.copy(source, path, mode)
    },
  }
}

/** What an upload adds to the sizes of a volume's files, and the least that it adds to each copy of their data. */
interface Growth {
  sizeBytes: number
  dataBytes: number
}

async function measure(
  copier: FileCopier,
  { replaces, isExcluded }: Pick<CopyRules, 'replaces' | 'isExcluded'>,
  tops: () => Promise<readonly Placement[]>,
): Promise<Growth> {
  const growth = { sizeBytes: 0, dataBytes: 0 }
  const linked = new Set<TreeEntry['inode']>()
  const onChange: CopyRules['onChange'] = (change, _relative, source, existing) => {
    if (source.type !== 'file' || (change !== 'create' && change !== 'update') || linked.has(source.inode)) return
    if (source.linksCount > 1) linked.add(source.inode)
    growth.sizeBytes += source.sizeBytes - (existing?.sizeBytes ?? 0)
    growth.dataBytes += allocatedBytes(source) - (existing?.sizeBytes ?? 0)
  }
  const rules = { replaces, ...(isExcluded && { isExcluded }), onChange, tally: SILENT, failures: new Failures() }
  const dryRun = new TreeCopy(copier, { ...rules, comparison: 'time', isDryRun: true, keepsJournals: true })
  // The upload itself reports what cannot be copied.
  for (const top of await tops()) await dryRun.run(top).catch((thrown: unknown) => rules.failures.add(top.path, thrown))
  return growth
}

/** Holes take no space in a volume. */
function allocatedBytes({ path, sizeBytes }: TreeEntry): number {
  if (sizeBytes < OBJECT_BYTES_MAX) return sizeBytes
  return Math.min(sizeBytes, 512 * (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0))
}

async function requireRoom({ grid, volume }: VolumeTree, { sizeBytes, dataBytes }: Growth): Promise<void> {
  if (sizeBytes <= 0) return
  const route = `/volumes/${volume}/room?sizeBytes=${sizeBytes}&dataBytes=${Math.max(0, dataBytes)}`
  const { refusal } = await grid.send<Writable>(volume, 'GET', route)
  if (refusal) throw errorFromRecord(refusal)
}
