import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { OUTPUT_STREAMS, type Attempt, type OutputStream } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { formatBytes, sentence, useParam, useQuery, type Roster } from '../../../lib/index.ts'
import { Badge, Button, Card, download, Empty, ErrorNotice, Select, toast, type Requester } from '../../../ui/index.ts'
import { shortJobId } from '../common/index.ts'
import { viewOf } from './line-view.tsx'
import type { Line } from './log-buffer.ts'
import { firstKeptOffset, LogReader } from './log-reader.ts'

const POLL_MS = 1_000
const TITLES = { stdout: 'Standard output', stderr: 'Standard error' } as const

interface LogsProps {
  readonly job: Job
  readonly attempts: readonly Attempt[]
  readonly names: Roster
}

/** Shows both streams of one unit in one attempt. */
export function Logs({ job, attempts, names }: LogsProps): JSX.Element {
  const [attemptText, setAttempt] = useParam('attempt')
  const [unitText, setUnit] = useParam('unit')
  const started = attempts
    .map(({ attempt, units }) => ({ attempt, units: units.filter((one) => one.startedAtMs ?? one.endedAtMs) }))
    .filter(({ units }) => units.length > 0)
  const { attempt, units = [] } = started.find((one) => String(one.attempt) === attemptText) ?? started.at(-1) ?? {}
  const { unit, endedAtMs = job.endedAtMs } = units.find((one) => String(one.unit) === unitText) ?? units[0] ?? {}
  if (unit === undefined)
    return (
      <Card>
        <Empty icon="terminal" title={job.endedAtMs ? 'No output' : 'No output yet'}>
          {job.endedAtMs ? sentence(names.inText(job.reason)) : 'Output appears here as soon as the job starts.'}
        </Empty>
      </Card>
    )
  return (
    <div class="stack">
      {(started.length > 1 || units.length > 1) && (
        <div class="toolbar">
          <Select
            label="Attempt"
            hideLabel
            value={String(attempt)}
            onChange={setAttempt}
            options={started.map((one) => ({ value: String(one.attempt), label: `Attempt ${one.attempt}` }))}
          />
          <Select
            label="Unit"
            hideLabel
            value={String(unit)}
            onChange={setUnit}
            options={units.map((one) => ({
              value: String(one.unit),
              label: `Unit ${one.unit} on ${names.node(one.node)}`,
            }))}
          />
        </div>
      )}
      {OUTPUT_STREAMS.map((stream) => {
        const path = `/aem/jobs/${job.id}/units/${unit}/output?attempt=${attempt}&stream=${stream}`
        return (
          <LogPane
            key={path}
            path={path}
            stream={stream}
            hasEnded={endedAtMs !== undefined}
            filename={`${shortJobId(job.id)}-${unit}.${stream}.log`}
          />
        )
      })}
    </div>
  )
}

interface LogPaneProps {
  readonly path: string
  readonly stream: OutputStream
  readonly filename: string
  readonly hasEnded: boolean
}

function LogPane({ path, stream, filename, hasEnded }: LogPaneProps): JSX.Element | null {
  const [reader] = useState(() => new LogReader(path))
  // While the user reads further up, the text stays as it is.
  const [frozen, setFrozen] = useState<readonly Line[]>()
  const box = useRef<HTMLDivElement>(null)
  const scrolledTo = useRef(0)
  const { error, isLoading, refresh } = useQuery(`${path} ${hasEnded}`, {
    load: (signal) => reader.update(hasEnded, signal),
    everyMs: hasEnded ? 0 : POLL_MS,
  })
  useLayoutEffect(() => {
    if (frozen || !box.current) return
    box.current.scrollTop = box.current.scrollHeight
    scrolledTo.current = box.current.scrollTop
  })
  const lines = frozen ?? [...reader.buffer.lines]
  if (stream === 'stderr' && lines.length === 0 && !error) return null
  const onScroll = (): void => {
    const { scrollTop = 0, scrollHeight = 0, clientHeight = 0 } = box.current ?? {}
    if (scrollHeight - scrollTop - clientHeight < 2) setFrozen(undefined)
    else if (scrollTop < scrolledTo.current) setFrozen(lines)
  }
  const actions = (
    <>
      {frozen ? (
        <Button small icon="arrow-down" onClick={() => setFrozen(undefined)}>
          Jump to the end
        </Button>
      ) : (
        !hasEnded &&
        !error && (
          <Badge tone="accent" dot>
            live
          </Badge>
        )
      )}
      <Button small icon="download" onClick={() => download(filename, (request) => requestLog(request, path))}>
        Download<span class="sr-only"> {stream}</span>
      </Button>
    </>
  )
  return (
    <>
      {error && stream === 'stdout' && <ErrorNotice error={error} onRetry={refresh} />}
      <Card
        flush
        title={TITLES[stream]}
        actions={actions}
        {...(reader.buffer.isCut && { description: 'Only the end is shown. Download the log for the rest.' })}
      >
        <div
          class="jobs-log"
          ref={box}
          role="log"
          aria-live="off"
          aria-label={TITLES[stream]}
          tabIndex={0}
          onScroll={onScroll}
        >
          {lines.length > 0 ? (
            lines.map(viewOf)
          ) : (
            <span class="muted">
              {error ? 'Unavailable.' : hasEnded && !isLoading ? 'No output.' : 'Waiting for output…'}
            </span>
          )}
        </div>
      </Card>
    </>
  )
}

async function requestLog<Reply>(request: Requester<Reply>, path: string): Promise<Reply> {
  try {
    return await request(path)
  } catch (thrown) {
    const from = firstKeptOffset(thrown)
    toast(`The first ${formatBytes(from)} of the log are no longer stored.`, 'warning')
    return request(`${path}&from=${from}`)
  }
}
