import type { JSX } from 'preact'
import type { FileChunks, FileEntry } from '../../../../xfs/service/index.ts'
import { api, formatBytes, formatTime, href, useQuery, useRoster, withQuery } from '../../lib/index.ts'
import { Button, Code, Dialog, download, Facts, Loaded, Preview } from '../../ui/index.ts'
import { displayName, fileRoute, namesOf, volumeRoute, type Location } from './paths.ts'

/** The largest file whose machines are looked up. The reply has about 250 bytes for each MiB. */
const LOCATED_BYTES_MAX = 16 * 2 ** 30

/** Previews and describes a file, or the target of a link. */
export function FileDialog({ volume, path, onClose }: Location & { readonly onClose: () => void }): JSX.Element {
  const name = namesOf(path).at(-1) ?? volume
  const { nameOf } = useRoster()
  const query = useQuery<FileEntry>(withQuery(volumeRoute(volume, '/entry'), { path }))
  const target = useQuery<FileEntry>(withQuery(volumeRoute(volume, '/entry'), { path, isLink: true }), { everyMs: 0 })
    .data?.target
  const isLocated = query.data?.type === 'file' && query.data.sizeBytes <= LOCATED_BYTES_MAX
  const where = useQuery<FileChunks>(isLocated ? withQuery(volumeRoute(volume, '/where'), { path }) : undefined, {
    everyMs: 0,
  })
  const machines = [...new Set(where.data?.pieces.flatMap(({ stores }) => stores))].map(nameOf).sort()
  const action =
    query.data?.type === 'directory' ? (
      <Button variant="primary" icon="folder" href={href(['files', volume], { path })}>
        Open folder
      </Button>
    ) : (
      <Button
        variant="primary"
        icon="download"
        disabled={!query.data}
        onClick={() => download(name, fileRoute({ volume, path }))}
      >
        Download
      </Button>
    )
  return (
    <Dialog wide title={displayName(name)} onClose={onClose} footer={action}>
      {query.data?.type === 'file' && <FilePreview key={path} {...query.data} volume={volume} path={path} />}
      <Code copy>{`${volume}:${path}`}</Code>
      {target && (
        <p>
          A link to <code>{displayName(target)}</code>
        </p>
      )}
      <Loaded query={query}>
        {({ type, sizeBytes, modifiedMs, owner, mode }) => (
          <Facts
            items={[
              type === 'file' && ['Size', formatBytes(sizeBytes)],
              ['Modified', formatTime(modifiedMs)],
              ['Owner', nameOf(owner)],
              ['Mode', mode.toString(8).padStart(4, '0')],
              isLocated && ['Stored on', where.error?.message ?? (machines.join(', ') || '–')],
            ]}
          />
        )}
      </Loaded>
    </Dialog>
  )
}

export function FilePreview({
  sizeBytes,
  modifiedMs,
  ...location
}: Location & Pick<FileEntry, 'sizeBytes' | 'modifiedMs'>): JSX.Element {
  // An empty file satisfies no range.
  const open = (bytesMax: number, signal: AbortSignal): Promise<Response> =>
    api.fetch(fileRoute(location), { headers: sizeBytes ? { range: `bytes=0-${bytesMax - 1}` } : {}, signal })
  return <Preview id={`${modifiedMs} ${sizeBytes}`} open={open} />
}
