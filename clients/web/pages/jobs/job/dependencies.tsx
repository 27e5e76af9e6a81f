import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { isFinal, submittedIdOf } from '../../../../../aem/protocol/index.ts'
import type { Job, JobList, JobSummary } from '../../../../../aem/service/index.ts'
import { api, href, plural, useQuery } from '../../../lib/index.ts'
import { Card, Loaded } from '../../../ui/index.ts'
import { ArrayBar, JOBS_PATH, shortJobId, toneOf } from '../common/index.ts'
import { layOut, type Cell, type Layout } from './graph-layout.ts'

/** The size of a job's box, and the distance between neighbouring cells, in pixels. */
const [WIDTH, HEIGHT, STEP_X, STEP_Y] = [168, 56, 240, 72]

type GraphJob = Pick<JobSummary, 'id' | 'name' | 'state' | 'status' | 'after' | 'elements'>

interface Graph extends Layout {
  readonly jobs: ReadonlyMap<string, GraphJob>
  readonly isDegraded: boolean
}

/** Shows the jobs that are connected to this one by dependencies, if there are any. */
export function Dependencies({ job }: { readonly job: Job }): JSX.Element | null {
  const id = submittedIdOf(job.id)
  const last = useRef<Graph | undefined>(undefined)
  const query = useQuery(`graph ${id} ${job.status}`, {
    load: async (signal) => (last.current = await loadGraph(id, last.current, signal)),
    keepPrevious: true,
  })
  if (!job.description?.after && !query.data?.edges.length) return null
  const { omittedCount = 0, isDegraded } = query.data ?? {}
  const notes = [
    omittedCount > 0 && `Not shown: ${plural(omittedCount, 'job')} further away.`,
    isDegraded && 'Jobs of unreachable machines may be missing.',
  ]
  return (
    <Card title="Dependencies" description={notes.filter(Boolean).join(' ')}>
      <Loaded query={query}>{(graph) => <GraphView graph={graph} current={id} />}</Loaded>
    </Card>
  )
}

async function loadGraph(id: string, last: Graph | undefined, signal: AbortSignal): Promise<Graph> {
  const list = await api.get<JobList>(JOBS_PATH, { query: { linked: true }, signal })
  // Only a daemon that knows `details` sends `nodes`. The jobs of others, and archived jobs, are fetched one by one.
  const jobs = new Map<string, GraphJob>(
    list.jobs
      .filter(({ nodes }) => nodes)
      .toReversed()
      .map((job) => [job.id, job]),
  )
  const asked = new Set<string>()
  for (;;) {
    const layout = layOut(id, [...jobs.values()])
    const missing = [...layout.cells.keys()].filter((one) => !jobs.has(one) && !asked.has(one))
    if (missing.length === 0) return { ...layout, jobs, isDegraded: list.isDegraded === true }
    for (const one of missing) {
      asked.add(one)
      const known = last?.jobs.get(one)
      const job = known && isFinal(known.state) ? known : await fetchJob(one, signal)
      if (job) jobs.set(one, job)
    }
  }
}

/** Returns undefined for a job that has expired or cannot be reached. The graph shows it as unavailable. */
async function fetchJob(id: string, signal: AbortSignal): Promise<GraphJob | undefined> {
  const job = await api
    .get<Job>(`/aem/jobs/${encodeURIComponent(id)}`, { signal })
    .catch(() => void signal.throwIfAborted())
  return job && { id, name: job.name, state: job.state, status: job.status, after: job.description?.after }
}

function GraphView({
  graph: { cells, edges, jobs },
  current,
}: {
  readonly graph: Graph
  readonly current: string
}): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const used = [...cells.values(), ...edges.flatMap(({ path }) => path)]
  const width = used.reduce((most, { column }) => Math.max(most, column), 0) * STEP_X + WIDTH
  const height = used.reduce((most, { row }) => Math.max(most, row), 0) * STEP_Y + HEIGHT
  const nameOf = (id: string): string => jobs.get(id)?.name ?? shortJobId(id)
  useLayoutEffect(() => {
    const { column = 0, row = 0 } = cells.get(current) ?? {}
    box.current?.scrollTo(
      column * STEP_X - (box.current.clientWidth - WIDTH) / 2,
      row * STEP_Y - (box.current.clientHeight - HEIGHT) / 2,
    )
  }, [current])
  return (
    <div class="jobs-graph" ref={box} role="group" aria-label="Dependency graph">
      <div>
        <svg width={width} height={height} aria-hidden="true">
          {edges.map(({ from, to, on, path }) => (
            <path
              d={curveThrough(path)}
              class={from === current || to === current ? 'is-current' : ''}
              stroke-dasharray={on === 'done' ? 'none' : '5 3'}
            />
          ))}
          {edges
            .filter(({ on }) => on !== 'done')
            .map(({ on, path }) => {
              const [before, end] = path.slice(-2) as [Cell, Cell]
              return (
                <text
                  x={end.column * STEP_X - (STEP_X - WIDTH) / 2}
                  y={((before.row + end.row) * STEP_Y + HEIGHT) / 2 - 5}
                >
                  {on === 'corresponding' ? 'by index' : on}
                </text>
              )
            })}
        </svg>
        {[...cells].map(([id, { column, row }]) => {
          const { state, status, elements } = jobs.get(id) ?? {}
          const awaited = edges.filter(({ to }) => to === id).map(({ from, on }) => `${nameOf(from)} (${on})`)
          return (
            <a
              key={id}
              href={href(['jobs', id])}
              title={nameOf(id)}
              class={`tone-${toneOf(state ?? 'queued')}`}
              aria-current={id === current}
              style={{
                left: `${column * STEP_X}px`,
                top: `${row * STEP_Y}px`,
                width: `${WIDTH}px`,
                height: `${HEIGHT}px`,
              }}
            >
              <strong class="truncate">{nameOf(id)}</strong>
              <div class="jobs-progress small">
                <span>{status ?? 'unavailable'}</span>
                {elements && <ArrayBar counts={elements} />}
              </div>
              {awaited.length > 0 && <span class="sr-only">after {awaited.join(', ')}</span>}
            </a>
          )
        })}
      </div>
    </div>
  )
}

/** Returns an SVG path from the right edge of the first cell to an arrowhead at the last. */
function curveThrough(path: readonly Cell[]): string {
  const bend = (STEP_X - WIDTH) / 2
  const steps = path.map(({ column, row }, at) => {
    const before = path[at - 1]
    if (!before) return `M${column * STEP_X + WIDTH} ${row * STEP_Y + HEIGHT / 2}`
    const rise = (row - before.row) * STEP_Y
    return `c${bend} 0 ${bend - 8} ${rise} ${2 * bend - 8} ${rise}h${at < path.length - 1 ? WIDTH + 8 : 6}`
  })
  return `${steps.join('')}m0 0l-4 -4m4 4l-4 4`
}
