import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { ListedConflict } from '../../../../xfs/service/index.ts'
import { href, useParam, useRoster } from '../../lib/index.ts'
import { Card, Empty, Notice, Table, Time, type Column } from '../../ui/index.ts'
import { ConflictDialog } from './conflict-dialog.tsx'
import { EntryName } from './names.tsx'

interface ConflictsProps {
  readonly volume: string
  readonly conflicts: readonly ListedConflict[]
}

/** Lists the conflicts that the member may resolve. */
export function Conflicts({ volume, conflicts }: ConflictsProps): JSX.Element {
  const [id, setId] = useParam('conflict')
  const { nameOf } = useRoster()
  const columns = useMemo(() => columnsOf(nameOf), [nameOf])
  // An id changes with either version, so an open dialog never switches to contents that the user has not chosen to see.
  const open = conflicts.find((conflict) => conflict.id === id)
  return (
    <>
      {id && !open && (
        <Notice tone="warning">That conflict has been resolved, or one of its versions has changed.</Notice>
      )}
      <Card flush>
        <Table
          label="Conflicts"
          rows={conflicts}
          rowKey={(conflict) => conflict.id}
          rowHref={(conflict) => href(['files', volume], { tab: 'conflicts', conflict: conflict.id })}
          columns={columns}
          empty={
            <Empty icon="check" title="No conflicts">
              You see those that involve your changes. The volume's owner sees all of them.
            </Empty>
          }
        />
      </Card>
      {open && <ConflictDialog key={id} volume={volume} conflict={open} onClose={() => setId('')} />}
    </>
  )
}

function columnsOf(nameOf: (id: string) => string): Column<ListedConflict>[] {
  return [
    {
      id: 'path',
      header: 'Path',
      grow: 2,
      sort: ({ path }) => path,
      cell: ({ path, current, other }) => <EntryName name={path} type={(current ?? other)?.type ?? 'file'} />,
    },
    {
      id: 'what',
      header: 'What happened',
      grow: 3,
      optional: true,
      cell: ({ description }) => (
        <span class="truncate" title={description}>
          {description}
        </span>
      ),
    },
    { id: 'members', header: 'Members', optional: true, cell: ({ members }) => members.map(nameOf).join(', ') },
    { id: 'when', header: 'When', cell: ({ atMs }) => <Time ms={atMs} />, sort: ({ atMs }) => atMs },
  ]
}
