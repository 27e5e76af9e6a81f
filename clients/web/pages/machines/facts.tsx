import type { JSX } from 'preact'
import type { MachineDetail, MachineSettings } from '../../../../node/api/index.ts'
import { attributeOf } from '../../../../overlay/attributes/lookup.ts'
import { knownAttribute } from '../../../../overlay/attributes/table.ts'
import { formatBytes, formatTime, shortId } from '../../lib/index.ts'
import { Button, Card, confirm, Facts, Notice, Select, toastError } from '../../ui/index.ts'
import type { Control } from './control.ts'
import { LIMITS } from './forms.ts'

type Fact = [name: string, text: string]

export function Labels({ machine: { labels, site } }: { machine: MachineDetail }): JSX.Element | null {
  const entries = Object.entries({ ...(site && { Site: site }), ...labels })
  if (entries.length === 0) return null
  return (
    <ul class="machines-chips" aria-label="Labels">
      {entries.map(([name, value]) => (
        <li key={name} class="mono small">
          {name}={String(value)}
        </li>
      ))}
    </ul>
  )
}

const AVAILABILITIES = [
  { value: 'auto', label: 'Learn from its uptime' },
  { value: 'always', label: 'Always' },
  { value: 'sometimes', label: 'Sometimes' },
] as const

export function About({
  machine,
  change,
}: {
  machine: MachineDetail
  change: Control['change'] | undefined
}): JSX.Element {
  const { id, owner, attributes, availability, state, lastSeenAtMs, version } = machine
  const all = Object.entries(attributes).map(([name, value]): Fact => {
    const isSize = typeof value === 'number' && knownAttribute(name)?.unit === 'bytes'
    return [name, isSize ? formatBytes(value) : [value].flat().join(', ')]
  })
  const joined = (...names: string[]): string => names.flatMap((name) => attributeOf(attributes, name) ?? []).join(', ')
  const summary: Fact[] = [
    ['Owner', owner ?? 'None'],
    ['Last seen', state === 'alive' ? 'Now' : formatTime(lastSeenAtMs)],
    ['Version', version ? `roost ${version}` : 'Not reported'],
    ['Availability', availability?.kind ?? ''],
    ['Location', joined('Site', 'Zone', 'Country')],
    ['System', joined('Os', 'OsVersion', 'Arch')],
    ['Processor', joined('CpuModel')],
    ['GPUs', joined('GpuDevices') || joined('GpuModel')],
  ]
  return (
    <Card title="About">
      <div class="stack">
        <Facts items={summary.filter(([, text]) => text)} />
        {change && availability && (
          <Select
            label="Stays up"
            options={AVAILABILITIES}
            value={availability.isStated && availability.kind !== 'unknown' ? availability.kind : 'auto'}
            onChange={(setting) => void change({ operation: 'availability', request: { setting } }).catch(toastError)}
          />
        )}
        <details class="machines-details">
          <summary>All attributes</summary>
          <Facts items={[['Node ID', id], ...all.toSorted(([one], [other]) => one.localeCompare(other))]} />
        </details>
      </div>
    </Card>
  )
}

interface OwnerControlsProps extends Pick<Control, 'change'> {
  readonly settings: MachineSettings
  readonly onEdit: () => void
}

/** Shows the owner when the machine is lent, with the buttons that take it back. */
export function OwnerControls({ settings, change, onEdit }: OwnerControlsProps): JSX.Element {
  const { offer, pause, exemptsOwner, evictions = [] } = settings.lending
  const startPause = async (): Promise<void> => {
    const message = 'Its jobs are suspended now, and moved to other machines if the pause lasts.'
    if (await confirm({ title: 'Pause this machine?', message, confirmLabel: 'Pause' }))
      await change({ operation: 'pause', request: {} })
  }
  // Resuming does not end a pause that the condition causes.
  const action = /^paused by its owner( |$)/.test(pause?.reason ?? '') ? (
    <Button icon="play" onClick={() => change({ operation: 'resume' })}>
      Resume
    </Button>
  ) : (
    <Button icon="pause" onClick={startPause}>
      Pause
    </Button>
  )
  const hours = (
    <>
      <code>{offer.when}</code>
      {exemptsOwner && ' (for other members only)'}
    </>
  )
  return (
    <Card
      title="Lending"
      actions={
        <>
          <Button onClick={onEdit}>Change hours</Button>
          {action}
        </>
      }
    >
      <Facts
        items={[
          ['Now', pause?.reason.replace('paused', 'Paused') ?? 'Not paused'],
          ['Hours', offer.when ? hours : 'Always'],
          ...evictions.map(({ job, untilMs }): Fact => [`Job ${shortId(job)}`, `Evicted until ${formatTime(untilMs)}`]),
        ]}
      />
    </Card>
  )
}

export function Lending({ settings }: { settings: MachineSettings }): JSX.Element {
  const { resources, guestPriority, warnings } = settings.lending
  const limits = LIMITS.flatMap(({ resource, label, isSize }): Fact[] => {
    const { lent = 0, total = 0 } = resources[resource] ?? {}
    const format = isSize ? formatBytes : String
    return total > 0 ? [[label, `${format(lent)} of ${format(total)}`]] : []
  })
  const windows = settings.windows.map(({ fromMs, untilMs, reason }) =>
    fromMs === 0 ? reason : `from ${formatTime(fromMs)}${untilMs ? ` until ${formatTime(untilMs)}` : ''}`,
  )
  return (
    <Card title="What it lends">
      <div class="stack">
        <Facts
          items={[
            ...limits,
            guestPriority !== undefined && ["Others' jobs", `Run at ${guestPriority}`],
            windows.length > 0 && ['Drained', windows.join('; ')],
          ]}
        />
        {warnings.map((warning) => (
          <Notice key={warning} tone="warning">
            {warning.replace(/^--(\w+)/, 'The limit on $1')}
          </Notice>
        ))}
      </div>
    </Card>
  )
}
