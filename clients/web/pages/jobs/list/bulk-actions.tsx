import type { JSX } from 'preact'
import type { JobSummary } from '../../../../../aem/service/index.ts'
import { Semaphore } from '../../../../../overlay/index.ts'
import { api, plural, useSession } from '../../../lib/index.ts'
import { Button, confirm, toast } from '../../../ui/index.ts'
import { refusalOf } from '../common/index.ts'

/** Leaves some of the browser's six connections for the rest of the page. */
const REQUESTS_COUNT_MAX = 3

const ACTIONS = [
  { action: 'hold', verb: 'Hold', past: 'Held', icon: 'pause' },
  { action: 'release', verb: 'Release', past: 'Released', icon: 'play' },
  { action: 'cancel', verb: 'Cancel', past: 'Cancelling', icon: 'close' },
] as const

/** Applies an action to those of the selected jobs that allow it, and reports the others. */
export function BulkActions({ jobs }: { readonly jobs: readonly JobSummary[] }): JSX.Element {
  const { member } = useSession()
  const buttons = ACTIONS.map(({ action, verb, past, icon }) => {
    const refusals = jobs.map((job) => refusalOf(action, job, member))
    const allowed = jobs.filter((_, at) => refusals[at] === undefined)
    const apply = async (): Promise<void> => {
      const label = `${verb} ${plural(allowed.length, 'job')}`
      const question = {
        title: `${label}?`,
        message: 'Running programs are stopped. This cannot be undone.',
        confirmLabel: label,
        danger: true,
      }
      if (action === 'cancel' && !(await confirm(question))) return
      const semaphore = new Semaphore(REQUESTS_COUNT_MAX)
      const results = await Promise.allSettled(
        allowed.map(({ id }) => semaphore.run(() => api.post(`/aem/jobs/${id}/${action}`, {}))),
      )
      const problems = [
        ...results.flatMap((result) => (result.status === 'rejected' ? (result.reason as Error).message : [])),
        ...refusals.filter(Boolean),
      ]
      if (problems.length === 0) toast(`${past} ${plural(jobs.length, 'job')}`)
      else
        toast(
          `${past} ${jobs.length - problems.length} of ${plural(jobs.length, 'job')}. First reason: ${problems[0]}`,
          'warning',
        )
    }
    return (
      <Button key={action} icon={icon} disabledReason={allowed.length === 0 ? refusals[0] : undefined} onClick={apply}>
        {verb}
      </Button>
    )
  })
  return (
    <div class="row" role="group" aria-label="Selected jobs">
      <span class="muted">{plural(jobs.length, 'job')} selected</span>
      {buttons}
    </div>
  )
}
