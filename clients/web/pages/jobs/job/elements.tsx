import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { FailuresReply } from '../../../../../aem/commands/status/index.ts'
import { elementIdOf, hasElement, indexesText, type JobState } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { formatCount, href, plural, useDebounced, useParam, useQuery, useRoster } from '../../../lib/index.ts'
import { Button, Card, Empty, ErrorNotice, Loaded, TextField } from '../../../ui/index.ts'
import { ArrayBar, countsOf, runJobAction, StateBadge, type RunGroup } from '../common/index.ts'
import { addReasons, elementRows, isFailure, type ElementRow, type Reasons } from './element-rows.ts'

/** How many elements in each row have a link. Any other can be opened by its index. */
const LINKS_COUNT_MAX = 24
/** The states whose logs a user most likely wants, in that order. */
const NOTABLE_STATES: readonly JobState[] = ['failed', 'timeout', 'lost', 'running', 'done']

interface Props {
  readonly groups: readonly RunGroup[]
}

/** Lists the elements of an array by state, and the failed ones by reason. */
export function Elements({ groups }: Props): JSX.Element {
  const { reasons, next } = useRef({ reasons: new Map() as Reasons, next: new Map<string, number>() }).current
  const failed = groups.filter(isFailure)
  const load = async (signal: AbortSignal): Promise<object> => {
    for (const id of new Set(failed.map(({ run }) => run))) {
      const reply = await runJobAction<FailuresReply>('failures', { id, from: next.get(id) }, signal)
      addReasons(reasons, id, reply)
      next.set(id, reply.next)
    }
    return {}
  }
  // The first request may take longer than it takes the next element to fail, so a new failure must not restart it.
  const query = useQuery(failed.length > 0 ? 'failures' : undefined, { load, everyMs: 0 })
  const version = JSON.stringify(groups)
  useEffect(query.refresh, [JSON.stringify(failed)])
  const rows = useMemo(() => elementRows(groups, reasons), [version, query.data])
  return (
    <Card
      title={plural(
        groups.reduce((sum, { count }) => sum + count, 0),
        'element',
      )}
    >
      <div class="stack">
        <ArrayBar counts={countsOf(groups)} legend />
        {query.error && <ErrorNotice error={{ message: `Cannot tell why elements failed: ${query.error.message}` }} />}
        {rows.map((row) => (
          <Row key={`${row.state} ${row.reason}`} {...row} />
        ))}
      </div>
    </Card>
  )
}

function Row({ state, reason, elements }: ElementRow): JSX.Element {
  const names = useRoster()
  const indexes = useMemo(() => indexesText(elements.map(({ index }) => index)), [elements])
  return (
    <div class="jobs-elements">
      <StateBadge state={state} />
      <div>
        {reason !== undefined && (
          <p>
            {plural(elements.length, 'element')}: {names.inText(reason.replace(/^unit 0: /, ''))}
          </p>
        )}
        {elements.slice(0, LINKS_COUNT_MAX).map(({ index, run }) => (
          <a key={index} href={href(['jobs', elementIdOf(run, index)])} aria-label={`Element ${index}`}>
            {index}
          </a>
        ))}
        {elements.length > LINKS_COUNT_MAX && (
          <details class="small muted">
            <summary>All {formatCount(elements.length)} indexes</summary>
            {indexes}
          </details>
        )}
      </div>
    </div>
  )
}

/** Lets the user choose an element of an array, and passes its newest run to `children`. */
export function OneElement({
  groups,
  children,
}: Props & { readonly children: (element: Job) => JSX.Element }): JSX.Element {
  const [notable] = [...NOTABLE_STATES.flatMap((wanted) => groups.filter(({ state }) => state === wanted)), ...groups]
  // The default stays, even when that element changes its state.
  const first = useRef(String(Number.parseInt(notable?.indexes ?? '0'))).current
  const [text, setText] = useParam('element')
  const index = useDebounced(text).trim() || first
  const group = groups.find((one) => hasElement(one, Number(index))) ?? notable
  const elementId = `${group?.run}_${index}`
  const query = useQuery<Job>(`/aem/jobs/${encodeURIComponent(elementId)}`, { everyMs: 2_000 })
  return (
    <div class="stack">
      <div class="row jobs-picker">
        <TextField label="Element" type="number" placeholder={first} value={text} onChange={setText} />
        {query.data && (
          <>
            <StateBadge state={query.data.state} status={query.data.status} />
            <Button small href={href(['jobs', elementId])}>
              Open element
            </Button>
          </>
        )}
      </div>
      {query.error?.code === 'JOB_NOT_FOUND' ? (
        <Card>
          <Empty title="No such element">The Overview tab lists the array's indexes.</Empty>
        </Card>
      ) : (
        <Loaded query={query}>{children}</Loaded>
      )}
    </div>
  )
}
