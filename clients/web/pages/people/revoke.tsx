import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { RevokeReport, RevokeRequest } from '../../../../node/api/index.ts'
import { api, asApiError, HOUR_MS, useQuery, useSession, type NameOf } from '../../lib/index.ts'
import { Checkbox, ErrorNotice, Facts, FormDialog, Notice, Select, toast } from '../../ui/index.ts'
import { Warnings } from './shared.tsx'

const DRAIN_HOURS = [
  { value: '0', label: 'Stop them now' },
  { value: '1', label: 'Let them run for 1 hour' },
  { value: '24', label: 'Let them run for 1 day' },
  { value: '168', label: 'Let them run for 7 days' },
]

interface RevokeDialogProps {
  readonly id: string
  readonly isMember: boolean
  readonly nameOf: NameOf
  readonly onWarnings: (warnings: readonly string[]) => void
  readonly onClose: () => void
}

interface Preview extends RevokeReport {
  readonly losses?: readonly string[]
}

/** Shows what a revocation would do before it is confirmed. The daemon repeats its checks when it revokes. */
export function RevokeDialog({ id, isMember, nameOf, onWarnings, onClose }: RevokeDialogProps): JSX.Element {
  const { member, node } = useSession()
  const [drainHours, setDrainHours] = useState('0')
  const [undo, setUndo] = useState(false)
  const [accepted, setAccepted] = useState<string>()
  const request = { targets: [id], undo }
  const { data, error, refresh } = useQuery<Preview>(JSON.stringify(request), {
    load: (signal) => preview(request, signal),
    everyMs: 0,
  })
  const lost = data?.losses?.join('\n')
  // Consent covers only the losses that were named when it was given.
  const force = lost !== undefined && accepted === lost
  const names = (some: RevokeReport['revoked']): string => some.map((one) => nameOf(one.id)).join(', ')
  const revoke = async (): Promise<void> => {
    const report = await api.post<RevokeReport>('/vo/revocations', {
      ...request,
      force,
      drainMs: Number(drainHours) * HOUR_MS,
    })
    toast(`Revoked ${names(report.revoked)}`)
    onWarnings(report.warnings)
  }
  return (
    <FormDialog
      danger
      title={`Revoke ${nameOf(id)}?`}
      submitLabel="Revoke"
      disabled={!data || error !== undefined || (lost !== undefined && !force)}
      onSubmit={revoke}
      onClose={onClose}
    >
      <p>This is permanent. To return, {isMember ? 'they need' : 'the machine needs'} a new key and a new ticket.</p>
      {isMember && (
        <Select label="Their running jobs" value={drainHours} onChange={setDrainHours} options={DRAIN_HOURS} />
      )}
      {isMember && (
        <Checkbox
          label="Also remove everyone they invited"
          hint="This undoes their actions as an admin too."
          value={undo}
          onChange={setUndo}
        />
      )}
      {error ? (
        <ErrorNotice error={error} onRetry={refresh} />
      ) : (
        <Facts
          items={[
            ['Will be removed', data ? names(data.revoked) : 'Checking…'],
            data?.invited.length ? ['Invitees who stay', names(data.invited)] : undefined,
          ]}
        />
      )}
      {data?.revoked.some((one) => one.id === member?.id || one.id === node.id) && (
        <Notice tone="warning">You will lose access to this console.</Notice>
      )}
      <Warnings warnings={data?.warnings} />
      {lost !== undefined && (
        <>
          <Notice tone="danger" title="This could lose data">
            <ul>
              {data?.losses?.map((loss) => (
                <li key={loss}>{loss}</li>
              ))}
            </ul>
            To keep it, first remove the machines with <code>roost node rm</code>, which moves their data.
          </Notice>
          <Checkbox
            label="Revoke anyway, and lose this data"
            value={force}
            onChange={(isOn) => setAccepted(isOn ? lost : undefined)}
          />
        </>
      )}
    </FormDialog>
  )
}

async function preview(request: RevokeRequest, signal: AbortSignal): Promise<Preview> {
  const ask = (force: boolean): Promise<RevokeReport> =>
    api.post('/vo/revocations/preview', { ...request, force }, { signal })
  try {
    return await ask(false)
  } catch (thrown) {
    const losses = asApiError(thrown).data?.['losses'] as string[] | undefined
    if (!losses) throw thrown
    return { ...(await ask(true)), losses }
  }
}
