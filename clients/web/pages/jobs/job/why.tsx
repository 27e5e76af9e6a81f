import type { JSX } from 'preact'
import { describeEstimate, isFinal } from '../../../../../aem/protocol/index.ts'
import type { Job, Why } from '../../../../../aem/service/index.ts'
import { api, href, plural, sentence, useQuery, type Roster } from '../../../lib/index.ts'
import { Card, Loaded } from '../../../ui/index.ts'

/** The most machines that are named for one reason. */
const NAMED_COUNT_MAX = 5

/** Shows what `roost why` prints, while the job or some of its elements wait. */
export function WhyItWaits({ job, names }: { readonly job: Job; readonly names: Roster }): JSX.Element | null {
  const isWaiting =
    !isFinal(job.state) &&
    !job.cancelling &&
    (job.state !== 'running' || job.array?.groups.some(({ state }) => state === 'queued'))
  const query = useQuery(isWaiting && job.description ? `why ${job.id} ${job.state}` : undefined, {
    load: (signal) => api.get<Why>(`/aem/jobs/${job.id}/why`, { signal }),
    keepPrevious: true,
  })
  if (!isWaiting) return null
  if (!job.description)
    return (
      <Card title="Why it is waiting" description={`Only ${names.member(job.owner)} can see the reasons by machine.`}>
        {sentence(names.inText(job.reason))}
      </Card>
    )
  return (
    <Card title="Why it is waiting">
      <Loaded query={query}>
        {({ headline, estimate, activity, groups, nodes, isWhole }) => (
          <div class="jobs-why">
            <p>{sentence(names.inText(headline))}</p>
            {estimate && <p>{sentence(describeEstimate(estimate, Date.now()))}</p>}
            {activity && !headline.includes(activity) && <p class="muted">{activity}</p>}
            {groups.map((group) => (
              <div key={group.text} class="jobs-entry">
                <strong>{plural(group.count, 'machine')}</strong>
                <span>{names.inText(group.text)}</span>
                <span class="row">
                  {group.nodes.slice(0, NAMED_COUNT_MAX).map((id) => (
                    <a key={id} href={href(['machines', id])}>
                      {names.node(id)}
                    </a>
                  ))}
                  {group.count > NAMED_COUNT_MAX && <span class="muted">+{group.count - NAMED_COUNT_MAX}</span>}
                </span>
              </div>
            ))}
            {!isWhole && <p class="small muted">Based on a sample of {plural(nodes.length, 'machine')}.</p>}
          </div>
        )}
      </Loaded>
    </Card>
  )
}
