import type { JSX } from 'preact'
import { useRef } from 'preact/hooks'
import { elementIdOf, indexesOf, type JobState } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { formatCount, href, plural, useDebounced, useParam, useQuery } from '../../../lib/index.ts'
import { Button, Card, Empty, Loaded, TextField } from '../../../ui/index.ts'
import { ArrayBar, StateBadge } from '../common/index.ts'

/** How many elements in each state have a link. Any other can be opened by its index. */
const LINKS_COUNT_MAX = 24
/** The states whose logs a user most likely wants, in that order. */
const NOTABLE_STATES: readonly JobState[] = ['failed', 'timeout', 'lost', 'running', 'done']

interface Props {
  readonly id: string
  readonly array: NonNullable<Job['array']>
}

export function Elements({ id, array: { count, groups } }: Props): JSX.Element {
  return (
    <Card title={plural(count, 'element')}>
      <div class="stack">
        <ArrayBar counts={Object.fromEntries(groups.map((group) => [group.state, group.count]))} legend />
        {groups.map((group) => (
          <div key={group.state} class="jobs-elements">
            <StateBadge state={group.state} />
            <div>
              {Array.from(indexesOf(group).subarray(0, LINKS_COUNT_MAX), (index) => (
                <a key={index} href={href(['jobs', elementIdOf(id, index)])} aria-label={`Element ${index}`}>
                  {index}
                </a>
              ))}
              {group.count > LINKS_COUNT_MAX && (
                <details class="small muted">
                  <summary>All {formatCount(group.count)} indexes</summary>
                  {group.indexes}
                </details>
              )}
            </div>
          </div>
        ))}
      </div>
    </Card>
  )
}

/** Lets the user choose an element of an array, and passes it to `children`. */
export function OneElement({
  id,
  array: { groups },
  children,
}: Props & { readonly children: (element: Job) => JSX.Element }): JSX.Element {
  const [notable] = [...NOTABLE_STATES.flatMap((wanted) => groups.filter(({ state }) => state === wanted)), ...groups]
  // The default stays, even when that element changes its state.
  const first = useRef(String(Number.parseInt(notable?.indexes ?? '0'))).current
  const [text, setText] = useParam('element')
  const elementId = `${id}_${useDebounced(text).trim() || first}`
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
