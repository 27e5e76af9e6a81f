import type { JSX } from 'preact'
import type { RemovedList, RemovedVolume } from '../../../../xfs/service/index.ts'
import { api, formatBytes, useQuery, useSession } from '../../lib/index.ts'
import { Button, Card, ErrorNotice, Notice, Table, Time, toast, type Column } from '../../ui/index.ts'

/** This listing searches the grid, and rarely changes. */
const POLL_MS = 60_000

const COLUMNS: readonly Column<RemovedVolume>[] = [
  { id: 'name', header: 'Volume', minWidth: 90, cell: ({ name }) => name },
  { id: 'removed', header: 'Removed', optional: true, cell: ({ removedMs }) => <Time ms={removedMs} /> },
  { id: 'expires', header: 'Expires', cell: ({ keptUntilMs }) => <Time ms={keptUntilMs} /> },
  {
    id: 'size',
    header: 'Size',
    width: 100,
    align: 'right',
    optional: true,
    cell: ({ usedBytes }) => formatBytes(usedBytes),
  },
  {
    id: 'actions',
    header: '',
    width: 120,
    align: 'right',
    cell: (volume) => (
      <Button small icon="undo" label={`Restore ${volume.name}`} onClick={() => restore(volume)}>
        Restore
      </Button>
    ),
  },
]

/** Lists the member's removed volumes that can still be restored, if there are any. */
export function RemovedVolumes(): JSX.Element | null {
  const { member } = useSession()
  const { data, error } = useQuery<RemovedList>(member && '/xfs/removed-volumes', { everyMs: POLL_MS })
  // The page already says why a member may not use volumes.
  if (!data) return error && error.status !== 403 ? <ErrorNotice error={error} /> : null
  return (
    <>
      {data.unreachable.length > 0 && (
        <Notice tone="warning">Removed volumes with these names may be missing: {data.unreachable.join(', ')}.</Notice>
      )}
      {data.volumes.length > 0 && (
        <Card flush title="Removed volumes">
          <Table
            label="Removed volumes"
            rows={data.volumes}
            rowKey={({ id }) => id}
            columns={COLUMNS}
            sortParam="removed"
          />
        </Card>
      )}
    </>
  )
}

async function restore({ name, id }: RemovedVolume): Promise<void> {
  await api.post('/console/actions/xfs/restore-volume', { name, id })
  toast(`Restored volume ${name}`)
}
