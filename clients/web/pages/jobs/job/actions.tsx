import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { isFinal } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { api, useSession } from '../../../lib/index.ts'
import { Button, confirm, toast } from '../../../ui/index.ts'
import { activeRunsOf, refusalOf, type ListedJob, type PageAction, type RunGroup } from '../common/index.ts'
import { RerunDialog } from './rerun-dialog.tsx'

interface Props {
  readonly job: Job
  /** All runs of an array that has several. */
  readonly joined: ListedJob | undefined
  readonly groups: readonly RunGroup[]
  readonly onTerminal: () => void
}

export function Actions({ job, joined, groups, onTerminal }: Props): JSX.Element {
  const { member } = useSession()
  const [isRerunning, setIsRerunning] = useState(false)
  const active = joined ? activeRunsOf(joined).map((run) => (run.id === job.id ? job : run)) : [job]
  const current = active.at(-1)!
  const refusal = (action: PageAction): string | undefined =>
    refusalOf(action, action === 'rerun' || action === 'terminal' ? job : current, member)
  const send = (action: PageAction, body = {}): Promise<Job[]> => {
    const runs = active.filter((run) => run === current || !refusalOf(action, run, member))
    return Promise.all(runs.map(({ id }) => api.post<Job>(`/aem/jobs/${id}/${action}`, body)))
  }
  const cancel = async (): Promise<void> => {
    const message = `${job.array ? 'Every unfinished element' : 'The job'} is stopped. Logs and result files stay available.`
    if (await confirm({ title: `Cancel ${job.name}?`, message, confirmLabel: 'Cancel job', danger: true }))
      await send('cancel')
  }
  const force = async (): Promise<void> => {
    const message =
      'The job ends without waiting for machines that do not answer. If one is only cut off, the job may go on running there, beside the jobs that wait for it.'
    if (!(await confirm({ title: `Force ${job.name} to end?`, message, confirmLabel: 'End job now', danger: true })))
      return
    // The console may not rebuild a job log.
    const stuck = (await send('cancel', { force: true })).find(({ lostLog }) => lostLog)
    if (stuck)
      toast(
        `The job has not ended, because its log is on a machine that is down. Run \`roost cancel --force ${stuck.id}\`.`,
        'danger',
      )
  }
  const isCancelling = current.cancelling !== undefined && !isFinal(current.state)
  const isHeld = current === job ? job.held !== undefined : current.state === 'held'
  const toggle = isHeld ? 'release' : 'hold'
  return (
    <div class="row jobs-actions">
      <Button icon="terminal" disabledReason={refusal('terminal')} onClick={onTerminal}>
        Terminal
      </Button>
      <Button icon={isHeld ? 'play' : 'pause'} disabledReason={refusal(toggle)} onClick={() => send(toggle)}>
        {isHeld ? 'Release' : 'Hold'}
      </Button>
      <Button icon="refresh" disabledReason={refusal('rerun')} onClick={() => setIsRerunning(true)}>
        Rerun
      </Button>
      <Button
        icon="close"
        disabledReason={refusal(isCancelling ? 'force' : 'cancel')}
        onClick={isCancelling ? force : cancel}
      >
        {isCancelling ? 'Force cancel' : 'Cancel'}
      </Button>
      {isRerunning && (
        <RerunDialog job={job} firstId={joined?.id ?? job.id} groups={groups} onClose={() => setIsRerunning(false)} />
      )}
    </div>
  )
}
