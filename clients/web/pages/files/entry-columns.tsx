import { formatBytes } from '../../lib/index.ts'
import { download, IconButton, Time, type Column } from '../../ui/index.ts'
import { deleteEntry } from './deletion.ts'
import type { Entry } from './listing.ts'
import { EntryName } from './names.tsx'
import { displayName, fileRoute, joinPath, type Location } from './paths.ts'

/** Returns the columns of a directory's table. With a `refusal`, entries cannot be deleted. */
export function entryColumns(
  { volume, path }: Location,
  nameOf: (id: string) => string,
  refusal: string | undefined,
): Column<Entry>[] {
  const sizeOf = ({ type, sizeBytes }: Entry): number | undefined => (type === 'file' ? sizeBytes : undefined)
  return [
    {
      id: 'name',
      header: 'Name',
      grow: 4,
      sort: ({ name }) => name,
      cell: ({ name, type }) => <EntryName name={name} type={type} />,
    },
    {
      id: 'owner',
      header: 'Owner',
      optional: true,
      cell: ({ owner }) => nameOf(owner),
      sort: ({ owner }) => nameOf(owner),
    },
    {
      id: 'modified',
      header: 'Modified',
      optional: true,
      cell: ({ modifiedMs }) => <Time ms={modifiedMs} />,
      sort: ({ modifiedMs }) => modifiedMs,
    },
    {
      id: 'size',
      header: 'Size',
      width: 90,
      align: 'right',
      cell: (entry) => formatBytes(sizeOf(entry)),
      sort: sizeOf,
    },
    {
      id: 'actions',
      header: '',
      width: 96,
      align: 'right',
      cell: ({ name, type }) => (
        <>
          {type === 'file' && (
            <IconButton
              icon="download"
              label={`Download ${displayName(name)}`}
              onClick={() => download(name, fileRoute({ volume, path: joinPath(path, name) }))}
            />
          )}
          {!refusal && (
            <IconButton
              icon="trash"
              label={`Delete ${displayName(name)}`}
              onClick={() => deleteEntry({ volume, path: joinPath(path, name) }, type === 'directory')}
            />
          )}
        </>
      ),
    },
  ]
}
