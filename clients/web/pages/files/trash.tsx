import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { TrashPage, VolumeReport } from '../../../../xfs/service/index.ts'
import { api, formatBytes, formatDuration, href, plural, useParam, useQuery } from '../../lib/index.ts'
import { Button, Card, confirm, Empty, IconButton, Loaded, Notice, Table, Time, type Column } from '../../ui/index.ts'
import { EntryName, PathLinks } from './names.tsx'
import { displayName, joinPath, volumeRoute } from './paths.ts'
import { purge, restore, type TrashSelection } from './trash-actions.ts'
import { readTrash, type TrashListing, type TrashRow } from './trash-listing.ts'

/** Lists a volume's removed and overwritten entries, and restores and purges them. */
export function Trash({ volume: { name: volume, trashMs } }: { readonly volume: VolumeReport }): JSX.Element {
  const top = joinPath(useParam('in')[0])
  const [from] = useParam('from')
  const query = useQuery<TrashListing>(JSON.stringify(['trash', volume, top, from]), {
    load: (signal) =>
      readTrash((at) => api.get<TrashPage>(volumeRoute(volume, '/trash'), { query: { path: top, from: at }, signal }), {
        top,
        from,
      }),
  })
  const columns = useMemo(() => columnsOf(volume, top), [volume, top])
  const link = (path: string, more: { from?: string } = {}): string =>
    href(['files', volume], { tab: 'trash', ...(path !== '/' && { in: path }), ...more })
  const purgeAll = (): Promise<void> =>
    askToPurge(volume, { path: top }, top === '/' ? 'Purge the whole trash?' : `Purge all of ${displayName(top)}?`)
  return (
    <>
      {!trashMs && (
        <Notice tone="warning" title="This volume has no trash">
          Deleted files are lost at once. Its owner can change that with{' '}
          <code>roost fs policy {volume} --trash 1d</code>
        </Notice>
      )}
      <div class="toolbar">
        <PathLinks volume={volume} path={top} hrefOf={link} />
        <div class="row">
          {Boolean(trashMs) && <span class="muted">Kept for up to {formatDuration(trashMs)}</span>}
          <Button icon="trash" disabled={!query.data?.rows.length} onClick={purgeAll}>
            Purge all
          </Button>
        </div>
      </div>
      <Loaded query={query}>
        {({ rows, next }) => (
          <>
            {(next || from) && (
              <div class="row">
                <span class="muted spacer">Showing a part of a larger trash. Sorting applies to this page only.</span>
                {from && (
                  <Button small href={link(top)}>
                    First page
                  </Button>
                )}
                {next && (
                  <Button small href={link(top, { from: next })}>
                    Next page
                  </Button>
                )}
              </div>
            )}
            <Card flush>
              <Table
                key={top + from}
                label="Trash"
                rows={rows}
                rowKey={({ id }) => String(id)}
                rowHref={(row) => (hasContents(row) ? link(row.path) : undefined)}
                columns={columns}
                sortParam="order"
                defaultSort="-when"
                empty={
                  <Empty
                    icon="trash"
                    title={top === '/' ? 'The trash is empty' : 'The trash has nothing from this folder'}
                  >
                    {Boolean(trashMs) && 'Deleted and overwritten files appear here.'}
                  </Empty>
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  )
}

function columnsOf(volume: string, top: string): Column<TrashRow>[] {
  const nameOf = ({ path }: TrashRow): string => (path === top ? path : path.slice(top.length).replace(/^\//, ''))
  const sizeOf = (row: TrashRow): number | undefined =>
    row.type === 'file' || hasContents(row) ? row.sizeBytes : undefined
  const purgeRow = (row: TrashRow): Promise<void> => {
    const contents = hasContents(row) ? ` with ${contentsText(row)}` : ''
    return askToPurge(volume, selectionOf(row), `Purge ${displayName(nameOf(row))}${contents}?`)
  }
  return [
    {
      id: 'name',
      header: 'Name',
      grow: 3,
      sort: nameOf,
      cell: (row) => <EntryName name={nameOf(row)} type={row.type} />,
    },
    {
      id: 'what',
      header: 'Change',
      grow: 2,
      optional: true,
      cell: (row) =>
        row.reason === 'overwritten' ? 'Overwritten' : `Deleted${hasContents(row) ? ` with ${contentsText(row)}` : ''}`,
    },
    { id: 'when', header: 'When', minWidth: 90, cell: ({ atMs }) => <Time ms={atMs} />, sort: ({ atMs }) => atMs },
    {
      id: 'size',
      header: 'Size',
      width: 110,
      align: 'right',
      optional: true,
      cell: (row) => (row.isPartial ? '≥ ' : '') + formatBytes(sizeOf(row)),
      sort: sizeOf,
    },
    {
      id: 'actions',
      header: '',
      width: 96,
      align: 'right',
      cell: (row) => (
        <>
          <IconButton
            icon="undo"
            label={`Restore ${displayName(nameOf(row))}`}
            onClick={() => restore(volume, selectionOf(row), 1 + row.contentsCount)}
          />
          <IconButton icon="trash" label={`Purge ${displayName(nameOf(row))}`} onClick={() => purgeRow(row)} />
        </>
      ),
    },
  ]
}

function hasContents({ contentsCount, isPartial }: TrashRow): boolean {
  return contentsCount > 0 || isPartial
}

function contentsText({ contentsCount, isPartial }: TrashRow): string {
  return (isPartial ? 'at least ' : '') + plural(contentsCount, 'item')
}

function selectionOf(row: TrashRow): TrashSelection {
  return hasContents(row) ? { path: row.path, remover: row.remover } : { path: row.path, id: row.id }
}

async function askToPurge(volume: string, selection: TrashSelection, title: string): Promise<void> {
  const message = 'What you purge cannot be restored. Current files and snapshots do not change.'
  if (await confirm({ title, message, confirmLabel: 'Purge', danger: true })) await purge(volume, selection)
}
