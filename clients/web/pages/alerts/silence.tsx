import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { api } from '../../lib/index.ts'
import { Button, FormDialog, Select, TextField, toast } from '../../ui/index.ts'
import { PERIODS } from '../machines/periods.ts'
import type { Alert } from '../overview/findings.ts'

/** A rule, and one of its machines or volumes or else all of them. */
interface Scope {
  readonly ruleId: string
  readonly subjectId: string | undefined
}

export function Silence({ alert: { ruleId, subjectId, summary, silencedUntilMs } }: { alert: Alert }): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  const [period, setPeriod] = useState<string>(PERIODS[0].value)
  const [reason, setReason] = useState('')
  if (silencedUntilMs) return <Unsilence ruleId={ruleId} subjectId={subjectId} />
  return (
    <>
      <Button small icon="bell" onClick={() => setOpen(true)}>
        Silence
      </Button>
      {isOpen && (
        <FormDialog
          title="Silence this alert"
          submitLabel="Silence"
          onSubmit={() => silence({ ruleId, subjectId }, Number(period), reason)}
          onClose={() => setOpen(false)}
        >
          <p class="muted">{summary}</p>
          <Select label="Duration" value={period} onChange={setPeriod} options={PERIODS} />
          <TextField label="Reason" value={reason} onChange={setReason} />
        </FormDialog>
      )}
    </>
  )
}

export function Unsilence(scope: Scope): JSX.Element {
  return (
    <Button small icon="bell" onClick={() => silence(scope, 0)}>
      Unsilence
    </Button>
  )
}

async function silence({ ruleId, subjectId }: Scope, forMs: number, reason?: string): Promise<void> {
  const change = { type: 'silence', ruleId, subjectId, forMs, ...(reason && { reason }) }
  const { warnings } = await api.post<{ warnings: string[] }>('/monitor/alerts/changes', change)
  for (const warning of warnings) toast(warning, 'warning')
}
