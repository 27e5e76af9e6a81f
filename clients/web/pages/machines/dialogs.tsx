import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { api, formatBytes } from '../../lib/index.ts'
import { Button, Checkbox, FormDialog, IconButton, Select, TextField, toast } from '../../ui/index.ts'
import type { ChangeDialogProps } from './control.ts'
import { labelChange, labelRows, labelValue, LIMITS, offerChange, type LabelRow, type OfferEdits } from './forms.ts'
import { PERIODS } from './periods.ts'

const BLANK: LabelRow = { name: '', text: '' }

export function LabelsDialog({ name, settings, change, onClose }: ChangeDialogProps): JSX.Element {
  const [rows, setRows] = useState(() => [...labelRows(settings.labels), BLANK])
  const save = async (): Promise<void> => {
    await change({ operation: 'label', request: labelChange(settings.labels, rows) })
    toast(`Saved the labels of ${name}`)
  }
  return (
    <FormDialog title={`Labels of ${name}`} submitLabel="Save labels" onSubmit={save} onClose={onClose}>
      <p class="muted">
        Jobs choose machines by their labels. A value is text, a number, true, false or a list such as [a, b].
      </p>
      {rows.map((row, at) => (
        <div key={at} class="machines-label">
          <TextField
            label={`Name ${at + 1}`}
            hideLabel
            mono
            placeholder="name"
            value={row.name}
            onChange={(value) => setRows(rows.with(at, { ...row, name: value }))}
          />
          <TextField
            label={`Value ${at + 1}`}
            hideLabel
            mono
            placeholder="value"
            value={row.text}
            hint={lostDigitsHint(row)}
            onChange={(text) => setRows(rows.with(at, { ...row, text }))}
          />
          <IconButton
            icon="trash"
            label={`Remove ${row.name || 'this label'}`}
            onClick={() => setRows(rows.toSpliced(at, 1))}
          />
        </div>
      ))}
      <div>
        <Button small icon="plus" onClick={() => setRows([...rows, BLANK])}>
          Add a label
        </Button>
      </div>
    </FormDialog>
  )
}

function lostDigitsHint(row: LabelRow): string | undefined {
  const value = labelValue(row)
  return typeof value === 'number' && String(value) !== row.text.trim()
    ? `Read as the number ${value}. For text, add double quotes.`
    : undefined
}

export function DrainDialog({ name, change, onClose }: ChangeDialogProps): JSX.Element {
  const [reason, setReason] = useState('')
  const [period, setPeriod] = useState('')
  const [movesOut, setMovesOut] = useState(false)
  const drain = async (): Promise<void> => {
    await change({
      operation: 'drain',
      request: { reason: reason.trim() || 'maintenance', movesOut, ...(period && { forMs: Number(period) }) },
    })
    toast(`Draining ${name}`)
  }
  return (
    <FormDialog title={`Drain ${name}`} submitLabel="Drain" onSubmit={drain} onClose={onClose}>
      <p class="muted">The machine accepts no new jobs. Running jobs continue.</p>
      <TextField
        label="Reason"
        placeholder="maintenance"
        hint="Every member can see it."
        value={reason}
        onChange={setReason}
      />
      <Select
        label="Duration"
        value={period}
        onChange={setPeriod}
        options={[{ value: '', label: 'Until I undrain it' }, ...PERIODS]}
      />
      <Checkbox
        label={`Move ${period ? '' : 'stored files and '}jobs that support checkpoints to other machines`}
        value={movesOut}
        onChange={setMovesOut}
      />
    </FormDialog>
  )
}

export function CordonDialog({ id, name, onClose }: { id: string; name: string; onClose: () => void }): JSX.Element {
  const [reason, setReason] = useState('')
  const cordon = async (): Promise<void> => {
    await api.put(`/vo/cordons/${id}`, { reason: reason.trim() || undefined })
    toast(`Cordoned ${name}`)
  }
  return (
    <FormDialog title={`Cordon ${name}`} submitLabel="Cordon" onSubmit={cordon} onClose={onClose}>
      <p class="muted">No jobs are placed on the machine until an admin uncordons it. Running jobs continue.</p>
      <TextField
        label="Reason"
        placeholder="maintenance"
        hint="Every member can see it."
        value={reason}
        onChange={setReason}
      />
    </FormDialog>
  )
}

export function OfferDialog({ name, settings, change, onClose }: ChangeDialogProps): JSX.Element {
  const { offer, resources } = settings.lending
  const [edits, setEdits] = useState<OfferEdits>({})
  const save = async (): Promise<void> => {
    await change({ operation: 'offer', request: offerChange(edits) })
    toast(`Saved what ${name} lends`)
  }
  return (
    <FormDialog title={`What ${name} lends`} submitLabel="Save" onSubmit={save} onClose={onClose}>
      <p class="muted">
        Leave a field empty to lend all of it. Jobs that no longer fit have to leave, and a lower disk limit can delete
        old results.
      </p>
      <div class="machines-limits">
        {LIMITS.map(({ key, resource, label, isSize }) => {
          const format = isSize ? formatBytes : String
          const limit = offer[key]
          return (
            <TextField
              key={key}
              label={label}
              placeholder="all"
              hint={`of ${format(resources[resource]?.total ?? 0)}`}
              value={edits[key] ?? (typeof limit === 'number' ? format(limit) : '')}
              onChange={(text) => setEdits({ ...edits, [key]: text })}
            />
          )
        })}
      </div>
      <TextField
        label="When"
        mono
        placeholder="always"
        hint="For example: 18:00-08:00 || Weekend, or !OnBattery && IdleMinutes >= 15"
        value={edits.when ?? offer.when ?? ''}
        onChange={(when) => setEdits({ ...edits, when })}
      />
      <Checkbox
        label="Run my own jobs at any time"
        value={edits.exemptsOwner ?? settings.lending.exemptsOwner ?? false}
        onChange={(exemptsOwner) => setEdits({ ...edits, exemptsOwner })}
      />
    </FormDialog>
  )
}
