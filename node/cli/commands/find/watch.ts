import { EXIT } from '../../../../overlay/index.ts'
import { watchStream, type WatchEvent } from '../../../client/index.ts'
import type { Session } from '../../session.ts'
import { TableStream } from '../../table-stream.ts'
import type { Columns } from './columns.ts'

type Change = Extract<WatchEvent, { type: 'match' | 'unmatch' }>

/** Prints machines as they start and stop matching, until interrupted. Calls `onEmpty` if none match at first. */
export async function watch(
  session: Session,
  where: string,
  columns: Columns,
  onEmpty: () => Promise<unknown>,
): Promise<void> {
  const { output, signal } = session
  const table = new TableStream<Change>(output, ['time', 'event', ...columns.headers], (changes) => {
    const rows = columns.rowsOf(changes.map((change) => ({ attributes: {}, ...change })))
    return changes.map((change, index) => ({
      ...rows[index],
      time: new Date(change.atMs).toTimeString().slice(0, 8),
      event: eventText(change),
    }))
  })
  let isFirst = true
  try {
    for await (const event of watchStream(session.fetch, { where }, { signal })) {
      if (output.json) output.record(event.type === 'match' ? columns.narrow(event) : event)
      else if (event.type === 'disconnected') output.progress('lost the connection; reconnecting')
      else if (event.type !== 'synced') table.add(event)
      else {
        table.flush()
        if (isFirst && event.matchCount === 0) await onEmpty()
        const count = `${event.matchCount} ${event.matchCount === 1 ? 'machine matches' : 'machines match'}`
        output.progress(`${count}${event.isComplete ? '' : ' so far'}; watching for changes (Ctrl-C to stop)`)
        isFirst = false
      }
    }
  } catch (thrown) {
    // Ctrl-C is the normal way to end a watch.
    if (signal.aborted) session.exit(EXIT.interrupted)
    throw thrown
  } finally {
    table.flush()
  }
}

function eventText(change: Change): string {
  if (change.type === 'match') return '+matches'
  return change.reason === 'down' ? '-down' : '-changed'
}
