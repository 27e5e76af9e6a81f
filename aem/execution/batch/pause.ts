import { setTimeout as sleep } from 'node:timers/promises'

/** Sleeps without keeping the process alive. Returns early if `signal` aborts. */
export async function pause(lengthMs: number, signal: AbortSignal): Promise<void> {
  await sleep(lengthMs, undefined, { signal, ref: false }).catch(() => undefined)
}
