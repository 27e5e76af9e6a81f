import type { JSX } from 'preact'
import type { MachineRow } from '../../../../node/api/index.ts'
import { Badge, Time } from '../../ui/index.ts'
import { STATUSES, statusOf } from './status.ts'

export function StatusBadge({ machine }: { machine: MachineRow }): JSX.Element {
  const { label, tone } = STATUSES[statusOf(machine)]
  return (
    <Badge tone={tone} dot>
      {label}
    </Badge>
  )
}

export function LastSeen({ machine: { state, lastSeenAtMs } }: { machine: MachineRow }): JSX.Element {
  return state === 'alive' ? <>now</> : <Time ms={lastSeenAtMs} />
}
