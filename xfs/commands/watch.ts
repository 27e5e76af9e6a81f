import type { CommandContext } from '../../overlay/contract/index.ts'
import { nameText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { volumeOrPath } from './grid-path.ts'

export interface WatchOptions {
  readonly cursor?: string
  readonly once?: true
}

/** Implements `roost fs watch`. A `ready` line gives the cursor once the watch has caught up. */
export async function watch(context: CommandContext, text: string, { cursor, once }: WatchOptions): Promise<void> {
  const { output, signal } = context
  const location = volumeOrPath(text)
  const shown = (path: string): string => nameText(`${location.volume}:${path}`)
  const print = (event: { cursor: string; kind: string; path: string; from?: string | undefined }): void => {
    output.record(event)
    output.line(
      `${event.cursor} ${event.kind.padEnd(8)} ${event.from ? `${shown(event.from)} -> ` : ''}${shown(event.path)}`,
    )
  }
  let isReady = false
  for await (const page of new GridFiles(context).watch(location, { cursor, signal })) {
    for (const event of page.events) print(event)
    if (isReady || page.hasMore) continue
    print({ cursor: page.cursor, kind: 'ready', path: page.path })
    if (once) return
    isReady = true
  }
}
