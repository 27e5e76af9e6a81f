import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { formatBytes, formatCount, formatTime, plural, refreshAll, useDebounced } from '../../lib/index.ts'
import { Badge, Button, Card, Message, Meter, Notice } from '../../ui/index.ts'
import { displayName } from './paths.ts'
import { uploadQueue } from './requests.ts'
import { isActive, type Upload } from './upload-queue.ts'

const SHOWN_COUNT_MAX = 8
/** The least time between redraws during uploads. A redraw costs more than sending a small file. */
const REDRAW_MS = 250
/** While uploads go on, the page's queries are repeated only once no file has been stored for this long. */
const REFRESH_MS = 3_000
/** The states, in the order in which they need the user's attention. */
const ORDER = ['conflict', 'failed', 'omitted', 'sending', 'cancelled', 'skipped', 'waiting', 'done'] as const
const LABELS = { waiting: 'Waiting', done: 'Uploaded', skipped: 'Skipped', cancelled: 'Cancelled' }

/** Shows the progress of uploads, and asks what to do about files that already exist. */
export function Uploads(): JSX.Element | null {
  const [, setRevision] = useState(0)
  const [isExpanded, setExpanded] = useState(false)
  useLayoutEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined
    const redraw = (): void => {
      timer = undefined
      setRevision((before) => before + 1)
    }
    return uploadQueue.watch(() => {
      if (uploadQueue.uploads.some(isActive)) timer ??= setTimeout(redraw, REDRAW_MS)
      else setRevision((before) => before + 1)
    })
  }, [])
  const { uploads } = uploadQueue
  const active = uploads.filter(isActive)
  const isBusy = active.length > 0
  const byState = Object.groupBy(uploads, ({ state }) => state.type)
  const { conflict = [], failed = [], waiting = [], done = [] } = byState
  const stored = useDebounced(done.length > 0 && `${done.length} ${done.at(-1)?.id}`, isBusy ? REFRESH_MS : 0)
  useEffect(() => {
    if (stored) refreshAll()
  }, [stored])
  if (uploads.length === 0) return null
  const missingCount = uploads.length - active.length - done.length
  const notableCount = uploads.length - waiting.length - done.length
  const shownCount = Math.max(SHOWN_COUNT_MAX, isExpanded ? notableCount : 0)
  const caveats = new Set(uploads.flatMap(({ caveat }) => caveat ?? []))
  // A short list keeps its order, so that its buttons stay in place.
  const shown =
    uploads.length > SHOWN_COUNT_MAX ? ORDER.flatMap((type) => byState[type] ?? []).slice(0, shownCount) : uploads
  const actions = (
    <>
      {conflict.length > 1 && (
        <Button small onClick={() => uploadQueue.resume(conflict)}>
          Replace all {conflict.length}
        </Button>
      )}
      {conflict.length > 1 && (
        <Button small onClick={() => uploadQueue.cancel(conflict)}>
          Skip all
        </Button>
      )}
      {failed.length > 1 && (
        <Button small onClick={() => uploadQueue.resume(failed)}>
          Retry all {failed.length}
        </Button>
      )}
      {active.length > 1 && (
        <Button small onClick={() => uploadQueue.cancel(active)}>
          Cancel all
        </Button>
      )}
      {!isBusy && (
        <Button small onClick={() => uploadQueue.clear()}>
          Clear
        </Button>
      )}
    </>
  )
  const summary = (
    <span role="status">
      {formatCount(done.length)} of {plural(uploads.length, 'file')} uploaded
      {missingCount > 0 && `, ${formatCount(missingCount)} not uploaded`}
    </span>
  )
  return (
    <Card title="Uploads" description={summary} actions={actions}>
      {Array.from(caveats, (caveat) => (
        <Notice key={caveat}>
          <Message text={caveat} />
        </Notice>
      ))}
      <ul class="files-uploads" aria-label="Uploads">
        {shown.map((upload) => (
          <li key={upload.id}>
            <span class="files-upload-name">
              {displayName(`${upload.volume}:${upload.path}`)}{' '}
              {upload.state.type !== 'omitted' && <span class="muted small">{formatBytes(upload.file.size)}</span>}
            </span>
            <Progress upload={upload} />
          </li>
        ))}
        {uploads.length > shown.length && (
          <li>
            <span class="muted">and {formatCount(uploads.length - shown.length)} more</span>
            {notableCount > shownCount && (
              <Button small onClick={() => setExpanded(true)}>
                Show all that were not uploaded
              </Button>
            )}
          </li>
        )}
      </ul>
    </Card>
  )
}

function Progress({ upload }: { readonly upload: Upload }): JSX.Element {
  const { state, file, path } = upload
  const resume = (): void => uploadQueue.resume([upload])
  const cancel = (): void => uploadQueue.cancel([upload])
  if (state.type === 'sending') {
    const isSent = state.sentBytes >= file.size
    return (
      <>
        <div class="files-upload-meter">
          <Meter
            label={`Upload of ${path}`}
            value={state.sentBytes}
            max={file.size}
            tone="accent"
            text={isSent ? 'Storing' : formatBytes(state.sentBytes)}
          />
        </div>
        <Button key="cancel" small disabled={isSent} onClick={cancel}>
          Cancel
        </Button>
      </>
    )
  }
  if (state.type === 'conflict')
    return (
      <>
        <Badge tone="warning">Already exists</Badge>
        <span class="muted small">
          {formatBytes(state.existing.sizeBytes)}, modified {formatTime(state.existing.modifiedMs)}
        </span>
        <span class="row">
          <Button small onClick={resume}>
            Replace
          </Button>
          <Button small onClick={cancel}>
            Skip
          </Button>
        </span>
      </>
    )
  if (state.type === 'failed' || state.type === 'omitted')
    return (
      <>
        <Badge tone="danger">Failed</Badge>
        <span class="small">{state.reason}</span>
        {state.type === 'failed' && (
          <Button small onClick={resume}>
            Retry
          </Button>
        )}
      </>
    )
  return <Badge tone={state.type === 'done' ? 'success' : 'neutral'}>{LABELS[state.type]}</Badge>
}
