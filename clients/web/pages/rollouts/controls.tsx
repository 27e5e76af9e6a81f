import type { JSX } from 'preact'
import type { RolloutDetails } from '../../../../plugins/fleet/service/rollout/index.ts'
import { api, plural } from '../../lib/index.ts'
import { Button, confirm, toast } from '../../ui/index.ts'

/** Pauses, resumes or cancels a rollout that has not ended. The daemon refuses if it has been changed meanwhile. */
export function Controls({ rollout }: { rollout: RolloutDetails }): JSX.Element | null {
  const { id, state, sequence } = rollout
  if (state === 'completed' || state === 'cancelled') return null
  const send = async (verb: 'pause' | 'resume' | 'cancel'): Promise<void> => {
    const { nodes } = await api.post<RolloutDetails>('/fleet/rollouts/controls', { id, sequence: sequence + 1, verb })
    const { length } = nodes.filter((node) => node.state === 'updating')
    if (verb !== 'resume' && length > 0)
      toast(`The change has begun on ${plural(length, 'machine')}, and will finish there.`, 'info')
  }
  const cancel = async (): Promise<void> => {
    const message =
      'No further machine is changed, and those that are done keep the change. One that has failed stays drained. You cannot resume it.'
    if (await confirm({ title: `Cancel rollout ${id}?`, message, confirmLabel: 'Cancel rollout', danger: true }))
      await send('cancel')
  }
  const isRunning = state === 'running'
  return (
    <div class="row rollouts-controls">
      <Button small icon={isRunning ? 'pause' : 'play'} onClick={() => send(isRunning ? 'pause' : 'resume')}>
        {isRunning ? 'Pause' : 'Resume'}
      </Button>
      <Button small icon="close" onClick={cancel}>
        Cancel
      </Button>
    </div>
  )
}
