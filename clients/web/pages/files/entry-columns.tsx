import { api, formatBytes } from '../../lib/index.ts'
import { confirm, download, Icon, IconButton, Time, type Column } from '../../ui/index.ts'
import type { Entry } from './listing.ts'
import { displayName, fileRoute, joinPath, volumeRoute, type Location } from './paths.ts'

/** Returns the columns of a directory's table. With a `refusal`, entries cannot be deleted. */
export function entryColumns(
  { volume, path }: Location,
  nameOf: (id: string) => string,
  refusal: string | undefined,
): Column<Entry>[] {
  const sizeOf = ({ type, sizeBytes }: Entry): number | undefined => (type === 'file' ? sizeBytes : undefined)
  const remove = async (name: string, isDirectory: boolean): Promise<void> => {
    const message = isDirectory
      ? 'Only an empty folder can be deleted.'
      : "It goes to the volume's trash, unless that is off. The command “roost fs undelete” brings it back from there."
    if (await confirm({ title: `Delete ${displayName(name)}?`, message, confirmLabel: 'Delete', danger: true }))
      await api.post(volumeRoute(volume, '/changes'), { type: 'remove', path: joinPath(path, name), isDirectory })
  }
  return [
    {
      id: 'name',
      header: 'Name',
      grow: 4,
      sort: ({ name }) => name,
      cell: ({ name, type }) => (
        <span class={`files-name files-${type}`} title={displayName(name)}>
          <Icon name={type === 'directory' ? 'folder' : type} />
          <span class="truncate">{displayName(name)}</span>
        </span>
      ),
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
              onClick={() => remove(name, type === 'directory')}
            />
          )}
        </>
      ),
    },
  ]
}
