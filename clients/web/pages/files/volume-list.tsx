import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { PermissionsReport } from '../../../../node/api/index.ts'
import type { ConflictList, VolumeHealth, VolumeList as Names, VolumeReport } from '../../../../xfs/service/index.ts'
import { api, formatBytes, formatCount, href, plural, refusalText, useQuery, useRoster } from '../../lib/index.ts'
import { Badge, Button, Card, Empty, Loaded, Message, Notice, Page, Table, type Column } from '../../ui/index.ts'
import { NewVolumeDialog } from './new-volume.tsx'
import { volumeRoute } from './paths.ts'
import { RemovedVolumes } from './removed-volumes.tsx'
import { replicationState, type ReplicationState } from './replication.ts'
import { Uploads } from './uploads.tsx'

/** Listing volumes searches the grid, so it is repeated less often than other queries. */
const POLL_MS = 10_000
const CONCURRENCY = 3

interface Row {
  readonly name: string
  readonly state: ReplicationState
  readonly volume?: VolumeReport
  readonly problem?: string
  readonly conflictsCount?: number | undefined
}

type Volumes = Names & { readonly rows: readonly Row[] }

export function VolumeList(): JSX.Element {
  const query = useQuery<Volumes>('volume rows', { load: loadVolumes, everyMs: POLL_MS })
  const { nameOf } = useRoster()
  const columns = useMemo(() => columnsOf(nameOf), [nameOf])
  const refusal = refusalText(useQuery<PermissionsReport>('/vo/permissions').data?.member)
  const [isCreating, setCreating] = useState(false)
  const create = (label: string): JSX.Element => (
    <Button variant="primary" icon="plus" disabledReason={refusal} onClick={() => setCreating(true)}>
      {label}
    </Button>
  )
  return (
    <Page
      title="Files"
      description="Volumes keep copies of your files on several machines."
      actions={create('New volume')}
    >
      {refusal && (
        <Notice tone="info" title="You cannot use volumes">
          <Message text={refusal} />
        </Notice>
      )}
      <Uploads />
      <Loaded query={query}>
        {({ rows, downNodes, isIncomplete }) => (
          <>
            {rows.map(
              ({ name, problem }) =>
                problem && (
                  <Notice key={name} tone="danger" title={`Volume ${name} is unreachable`}>
                    {problem}
                  </Notice>
                ),
            )}
            {(downNodes || isIncomplete) && (
              <Notice tone="warning" title="This list may be incomplete">
                {downNodes
                  ? `Volumes stored only on machines that are down may be missing: ${downNodes.join(', ')}.`
                  : 'The search for volumes did not finish.'}
              </Notice>
            )}
            <Card flush>
              <Table
                label="Volumes"
                rows={rows}
                rowKey={({ name }) => name}
                rowHref={({ name }) => href(['files', name])}
                columns={columns}
                empty={
                  <Empty
                    icon="database"
                    title={downNodes || isIncomplete ? 'No volumes found' : 'No volumes yet'}
                    action={create('Create a volume')}
                    command="roost fs create home"
                  >
                    A volume is a folder that every machine and job in the grid can reach.
                  </Empty>
                }
              />
            </Card>
          </>
        )}
      </Loaded>
      <RemovedVolumes />
      {isCreating && <NewVolumeDialog onClose={() => setCreating(false)} />}
    </Page>
  )
}

function columnsOf(nameOf: (id: string) => string): Column<Row>[] {
  const owner = ({ volume }: Row): string => (volume ? nameOf(volume.owner) : '–')
  return [
    { id: 'name', header: 'Volume', minWidth: 90, cell: ({ name }) => name, sort: ({ name }) => name },
    {
      id: 'state',
      header: 'State',
      minWidth: 190,
      cell: ({ state, conflictsCount = 0 }) => (
        <>
          <Badge dot tone={state.tone}>
            {state.label}
          </Badge>{' '}
          {conflictsCount > 0 && <Badge tone="warning">{plural(conflictsCount, 'conflict')}</Badge>}
        </>
      ),
      sort: ({ state }) => state.label,
    },
    { id: 'owner', header: 'Owner', optional: true, cell: owner, sort: owner },
    {
      id: 'copies',
      header: 'Copies',
      width: 100,
      align: 'right',
      optional: true,
      cell: ({ volume }) => formatCount(volume?.copiesCount),
      sort: ({ volume }) => volume?.copiesCount,
    },
    {
      id: 'items',
      header: 'Items',
      width: 110,
      align: 'right',
      optional: true,
      cell: ({ volume }) => formatCount(volume && volume.inodesCount - 1),
      sort: ({ volume }) => volume?.inodesCount,
    },
    {
      id: 'size',
      header: 'Size',
      width: 100,
      align: 'right',
      cell: ({ volume }) => formatBytes(volume?.usedBytes),
      sort: ({ volume }) => volume?.usedBytes,
    },
    {
      id: 'quota',
      header: 'Quota',
      width: 110,
      align: 'right',
      optional: true,
      cell: ({ volume }) => formatBytes(volume?.quotaBytes),
    },
  ]
}

async function loadVolumes(signal: AbortSignal): Promise<Volumes> {
  const names = await api.get<Names>('/xfs/volumes', { signal })
  const loadRow = async (name: string): Promise<Row> => {
    const unreachable = (problem: string): Row => ({ name, problem, state: { label: 'Unreachable', tone: 'danger' } })
    const known = names.unreachable?.find((one) => one.name === name)
    if (known) return unreachable(known.reason)
    try {
      const volume = await api.get<VolumeReport>(volumeRoute(name), { signal })
      const health = await api.get<VolumeHealth>(volumeRoute(name, '/health'), { signal })
      // A member who cannot list conflicts can still see the volume.
      const list = volume.allowsOffline
        ? await api.get<ConflictList>(volumeRoute(name, '/conflicts'), { signal }).catch(() => undefined)
        : undefined
      return {
        name,
        volume,
        conflictsCount: list?.conflicts.length,
        state: replicationState(health, volume.copiesCount),
      }
    } catch (thrown) {
      signal.throwIfAborted()
      return unreachable((thrown as Error).message)
    }
  }
  const rows: Row[] = []
  for (let from = 0; from < names.volumes.length; from += CONCURRENCY)
    rows.push(...(await Promise.all(names.volumes.slice(from, from + CONCURRENCY).map(loadRow))))
  return { ...names, rows }
}
