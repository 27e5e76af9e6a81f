import { setTimeout as sleep } from 'node:timers/promises'
import type { ObjectName } from '../protocol/index.ts'
import type { FileStore } from './file-store.ts'

/** The interval between maintenance rounds. */
const ROUND_MS = 3_600_000
/** The rate limit for background scrubbing, which leaves disk bandwidth for other work. */
const BYTES_PER_SECOND_MAX = 16_777_216

/** Scrubs and compacts the store until it is closed. Work that fails is retried in the next round. */
export async function maintainStore(store: FileStore): Promise<void> {
  const { signal } = store.closing
  const pause = (ms: number): Promise<void> => sleep(ms, undefined, { signal, ref: false })
  while (!signal.aborted) {
    await scrub(store, pause).catch(() => undefined)
    await store.compact().catch(() => undefined)
    await pause(ROUND_MS).catch(() => undefined)
  }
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
