import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { isFinal } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { api, useSession } from '../../../lib/index.ts'
import { Button, confirm, toast } from '../../../ui/index.ts'
import { refusalOf, type PageAction } from '../common/index.ts'
import { RerunDialog } from './rerun-dialog.tsx'

export function Actions({ job, onTerminal }: { readonly job: Job; readonly onTerminal: () => void }): JSX.Element {
  const { member } = useSession()
  const [isRerunning, setIsRerunning] = useState(false)
  const refusal = (action: PageAction): string | undefined => refusalOf(action, job, member)
  const send = (action: PageAction, body = {}): Promise<Job> => api.post(`/aem/jobs/${job.id}/${action}`, body)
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
    if ((await send('cancel', { force: true })).lostLog)
      toast(
        `The job has not ended, because its log is on a machine that is down. Run \`roost cancel --force ${job.id}\`.`,
        'danger',
      )
  }
  const isCancelling = job.cancelling !== undefined && !isFinal(job.state)
  const toggle = job.held ? 'release' : 'hold'
  return (
    <div class="row jobs-actions">
      <Button icon="terminal" disabledReason={refusal('terminal')} onClick={onTerminal}>
        Terminal
      </Button>
      <Button icon={job.held ? 'play' : 'pause'} disabledReason={refusal(toggle)} onClick={() => send(toggle)}>
        {job.held ? 'Release' : 'Hold'}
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
      {isRerunning && <RerunDialog job={job} onClose={() => setIsRerunning(false)} />}
    </div>
  )
}
