import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { api } from '../../lib/index.ts'
import { Button, confirm, FormDialog, Select, TextField, toast } from '../../ui/index.ts'
import { PERIODS } from '../machines/periods.ts'
import type { Alert } from '../overview/findings.ts'

/** A rule, and one of its machines or volumes or else all of them. */
interface Scope {
  readonly ruleId: string
  readonly subjectId: string | undefined
}

export function Silence({ alert }: { alert: Alert }): JSX.Element {
  const { ruleId, subjectId, summary, silencedUntilMs } = alert
  const [isOpen, setOpen] = useState(false)
  const [period, setPeriod] = useState<string>(PERIODS[0].value)
  const [reason, setReason] = useState('')
  if (silencedUntilMs)
    return (
      <Button small icon="bell" onClick={() => unsilence(alert)}>
        Unsilence
      </Button>
    )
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

/** Ends every silence that covers an alert. */
async function unsilence({ rule, ruleId, subjectId, isRuleSilenced }: Alert): Promise<void> {
  if (isRuleSilenced) {
    const message = 'The whole rule is silenced, so its other alerts are unsilenced too.'
    if (!(await confirm({ title: `Unsilence ${rule}?`, message, confirmLabel: 'Unsilence rule' }))) return
    await silence({ ruleId, subjectId: undefined }, 0)
  }
  await silence({ ruleId, subjectId }, 0)
}

async function silence({ ruleId, subjectId }: Scope, forMs: number, reason?: string): Promise<void> {
  const change = { type: 'silence', ruleId, subjectId, forMs, ...(reason && { reason }) }
  const { warnings } = await api.post<{ warnings: string[] }>('/monitor/alerts/changes', change)
  for (const warning of warnings) toast(warning, 'warning')
}
