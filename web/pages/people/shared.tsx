import type { JSX } from 'preact'
import type { MembersReport } from '../../../node/surface/index.ts'
import type { NameOf } from '../../lib/index.ts'
import { Message, Notice, type Column } from '../../ui/index.ts'

export interface PanelProps {
  readonly roster: MembersReport
  readonly nameOf: NameOf
  /** Why the user cannot act as an admin here. Undefined if they can. */
  readonly adminRefusal: string | undefined
}

export const HOUR_MS = 3_600_000
export const ROLES = { admin: 'Admin', member: 'Member', node: 'Node only' } as const

const PERIODS = [
  { value: '1h', label: 'Last hour', hours: 1 },
  { value: '24h', label: 'Last 24 hours', hours: 24 },
  { value: '7d', label: 'Last 7 days', hours: 7 * 24 },
  { value: '30d', label: 'Last 30 days', hours: 30 * 24 },
]
export const PERIOD_OPTIONS = [...PERIODS, { value: 'all', label: 'All time' }]

export function periodStartMs(period: string): number | undefined {
  const known = PERIODS.find(({ value }) => value === period)
  return known && Date.now() - known.hours * HOUR_MS
}

/** Returns a sortable column of text, which is hidden on a phone. */
export function textColumn<Row>(header: string, textOf: (row: Row) => string | undefined): Column<Row> {
  return { id: header.toLowerCase(), header, optional: true, cell: (row) => textOf(row) || '–', sort: textOf }
}

export function Warnings({ warnings = [] }: { readonly warnings: readonly string[] | undefined }): JSX.Element {
  return (
    <>
      {warnings.map((text) => (
        <Notice key={text} tone="warning">
          <Message text={text} />
        </Notice>
      ))}
    </>
  )
}

/** Explains why some actions are disabled. */
export function Restriction({
  title,
  refusal,
}: {
  readonly title: string
  readonly refusal: string | undefined
}): JSX.Element | null {
  return refusal ? (
    <Notice title={title}>
      <Message text={refusal} />
    </Notice>
  ) : null
}
