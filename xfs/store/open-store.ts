import { rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTask, type TaskHost } from '../../lib/common/index.ts'
import type { ObjectName, StoreOptions } from '../protocol/index.ts'
import { nodeDisk, type Disk } from './disk.ts'
import { FileStore } from './file-store.ts'
import { Layout, type PackId } from './layout.ts'
import { isDamage, ObjectIndex, type ObjectEntry } from './object-index.ts'
import type { ObjectLocation } from './pack.ts'
import { Packs } from './packs.ts'
import { recover } from './recover.ts'
import { Space } from './space.ts'
import { storeError } from './store-error.ts'

/** The interval between maintenance rounds. */
const ROUND_MS = 3_600_000
/** The rate limit for background scrubbing, which leaves disk bandwidth for other work. */
const BYTES_PER_SECOND_MAX = 16_777_216

/** Every object is verified within 30 days. The time is random so that its replicas are not all read at once. */
const VERIFY_MS = { min: 15 * 86_400_000, max: 30 * 86_400_000 } as const

export interface StoreRuntime {
  readonly disk: Disk
  /** Returns the Unix time. */
  readonly nowMs: () => number
  /** Returns a random number between 0 and 1. */
  readonly random: () => number
}

/** Opens a store, recovering from a crash if necessary. Throws `STORE_FAILED` if another process has it open. */
export function openStore(options: StoreOptions, disk: Disk = nodeDisk): Promise<FileStore> {
  return openFileStore(options, { disk, nowMs: Date.now, random: Math.random })
}

/** Opens a store with an injected disk and clock. */
export async function openFileStore(options: StoreOptions, runtime: StoreRuntime): Promise<FileStore> {
  const { disk, nowMs, random } = runtime
  const layout = new Layout(options.directory)
  const dueMs = (): number => Math.round(nowMs() + VERIFY_MS.min + random() * (VERIFY_MS.max - VERIFY_MS.min))
  const entryOf = (pack: PackId, { from, bytesCount }: ObjectLocation): ObjectEntry => {
    const putMs = nowMs()
    return { pack, from, bytesCount, putMs, verifiedMs: putMs, dueMs: dueMs() }
  }
  const open = async (): Promise<FileStore> => {
    const index = await ObjectIndex.open(layout.index)
    const space = new Space(options.capacityBytes, options.lentBytes)
    const packs = new Packs({ disk, layout, index, space, entryOf })
    try {
      await recover({ disk, layout, index, packs, space, nowMs, entryOf })
      space.updateDisk(await disk.statfs(layout.root))
      return new FileStore({ disk, layout, index, packs, space, nowMs, dueMs }, options)
    } catch (thrown) {
      await index.close()
      throw thrown
    }
  }
  try {
    for (const directory of [layout.packs, layout.incoming, layout.appends, layout.damaged])
      await disk.makeDirectory(directory)
    await disk.sync(layout.root)
    try {
      return await open()
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown
      await rm(layout.index, { recursive: true, force: true })
      return await open()
    }
  } catch (thrown) {
    throw storeError(thrown, `cannot open the object store in ${options.directory}`)
  }
}

/** Scrubs and compacts the store until it is closed. */
export function maintainStore(store: FileStore, host: TaskHost, directory: string): void {
  const { signal } = store.closing
  const pause = (ms: number): Promise<void> => sleep(ms, undefined, { signal, ref: false })
  const options = { about: directory, intervalMs: ROUND_MS, firstDelayMs: 0 }
  const tasks = [
    startTask(host, { ...options, name: 'store scrub' }, () => scrub(store, pause)),
    startTask(host, { ...options, name: 'store compaction' }, () => store.compact()),
  ]
  signal.addEventListener('abort', () => tasks.forEach((task) => task.stop()))
}

/** Verifies the objects that are due. This finds silent corruption while other replicas are still intact. */
export async function scrub(store: FileStore, pause: (ms: number) => Promise<void>): Promise<void> {
  let after: ObjectName | undefined
  for (;;) {
    const page = await store.due(after)
    if (page.length === 0) return
    for (const { name, bytesCount } of page) {
      await store.verify(name)
      await pause((bytesCount / BYTES_PER_SECOND_MAX) * 1_000)
      after = name
    }
  }
}
