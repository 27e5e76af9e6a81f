import type { Host } from '../../overlay/contract/index.ts'
import type { Volumes } from '../protocol/index.ts'

/** How often to compare catalogs with the roster. Polling also covers elections and catalogs that were down. */
const CHECK_MS = 2_000

/** Applies the roster's handovers to the catalogs that this node leads. Returns a function that stops doing so. */
export function followHandovers({ self, runtime, trust, log }: Host, volumes: Volumes): () => void {
  const busy = new Set<string>()
  const check = (): void => {
    for (const { volume, catalog } of volumes.led()) {
      const [change] = catalog.pendingHeirs()
      if (!change || busy.has(volume.name)) continue
      busy.add(volume.name)
      volume
        .execute('done', { type: 'set-heir', ...change, by: self, atMs: Math.floor(runtime.wallMs) })
        .catch((error: unknown) => log.debug({ volume: volume.name, error }, 'failed to apply a handover; will retry'))
        .finally(() => busy.delete(volume.name))
    }
  }
  const timer = setInterval(check, CHECK_MS).unref()
  const unwatch = trust.members?.watch(check)
  return () => {
    clearInterval(timer)
    unwatch?.()
  }
}
