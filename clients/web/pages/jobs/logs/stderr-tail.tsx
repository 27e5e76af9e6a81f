import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { elementIdOf } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { href, useQuery, type Roster } from '../../../lib/index.ts'
import { Button, Card, Loaded, Notice } from '../../../ui/index.ts'
import type { RunGroup } from '../common/index.ts'
import { failedUnitOf, hasFailed, lastLines } from './failure.ts'
import { viewOf } from './line-view.tsx'
import type { Line } from './log-buffer.ts'
import { LogReader } from './log-reader.ts'

const TITLE = 'End of standard error'

interface Props {
  readonly job: Job
  /** An array's elements. */
  readonly groups: readonly RunGroup[]
  readonly names: Roster
}

/** Shows the last lines that a failed job wrote to stderr. For an array, it shows those of its first failed element. */
export function StderrTail({ job, groups, names }: Props): JSX.Element | null {
  const group = groups.find(hasFailed)
  const index = group && Number.parseInt(group.indexes)
  const element = useQuery<Job>(group && `/aem/jobs/${elementIdOf(group.run, index!)}`, {
    everyMs: 0,
  })
  const failed = job.array ? element.data : job
  const unit = failed && hasFailed(failed) ? failedUnitOf(failed) : undefined
  if (!failed || !unit) return null
  const parts = [index !== undefined && `element ${index}`, failed.units.length > 1 && `unit ${unit.index}`]
  const source = parts.filter(Boolean).join(', ')
  const logs = href(['jobs', failed.id], { tab: 'logs', unit: String(unit.index) })
  const path = `/aem/jobs/${failed.id}/units/${unit.index}/output?attempt=${unit.attempt}`
  return (
    <Card
      flush
      title={TITLE}
      {...(source && unit.node && { description: `From ${source}, on ${names.node(unit.node)}.` })}
      actions={
        <Button small href={logs}>
          Show all output
        </Button>
      }
    >
      <Tail key={path} path={path} />
    </Card>
  )
}

function Tail({ path }: { readonly path: string }): JSX.Element {
  const read = async (stream: string, signal: AbortSignal): Promise<Line[]> => {
    const reader = new LogReader(`${path}&stream=${stream}`)
    await reader.update(true, signal)
    return lastLines(reader.buffer.lines)
  }
  // A batch script's errors usually go to its standard output.
  const load = async (signal: AbortSignal): Promise<{ lines: Line[]; isOutput: boolean }> => {
    const lines = await read('stderr', signal)
    return lines.length > 0 ? { lines, isOutput: false } : { lines: await read('stdout', signal), isOutput: true }
  }
  const query = useQuery(`end of ${path}`, { load, everyMs: 0 })
  const box = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [query.isLoading])
  return (
    <Loaded query={query}>
      {({ lines, isOutput }) => (
        <>
          {isOutput && lines.length > 0 && (
            <Notice tone="info" title="Standard error is empty or redirected, so this is the end of standard output" />
          )}
          <div class="jobs-log" ref={box} role="log" aria-live="off" aria-label={TITLE} tabIndex={0}>
            {lines.length > 0 ? lines.map(viewOf) : <span class="muted">The job wrote no output.</span>}
          </div>
        </>
      )}
    </Loaded>
  )
}
