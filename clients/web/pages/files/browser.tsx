import type { JSX } from 'preact'
import { useMemo, useRef, useState } from 'preact/hooks'
import type { FileEntries, Writable } from '../../../../xfs/service/index.ts'
import { api, href, navigate, plural, useDebounced, useParam, useQuery, useRoster, withQuery } from '../../lib/index.ts'
import { Button, Card, download, Empty, Loaded, Message, Notice, SearchBox, Table, toastError } from '../../ui/index.ts'
import { useFileDrop } from './drop.ts'
import { entryColumns } from './entry-columns.tsx'
import { FileDialog } from './file-dialog.tsx'
import { readListing, type DirectoryReader, type Listing } from './listing.ts'
import { NameDialog } from './name-dialog.tsx'
import { PathLinks } from './names.tsx'
import { displayName, joinPath, namesOf, SNAPSHOTS, volumeRoute, type Location } from './paths.ts'
import { findEntry, makeDirectory } from './requests.ts'
import { uploadFiles, uploadFolder } from './upload-sources.ts'

/** The name for which the page asks whether the member may add files to a directory. It is never created. */
const PROBE_NAME = '.roost-upload-check'

/** Shows one directory, and uploads to it. */
export function Browser(location: Location): JSX.Element {
  const { volume, path } = location
  const [typed] = useParam('prefix')
  const [after] = useParam('after')
  const [sort] = useParam('sort')
  const [file, setFile] = useParam('file')
  const prefix = useDebounced(typed)
  const query = useQuery<Listing>(JSON.stringify([volume, path, prefix, after]), {
    load: (signal) => readListing(readerOf(location, signal), { prefix, after }),
    keepPrevious: true,
  })
  const refusal = useWriteRefusal(location)
  const isDragging = useFileDrop(location, refusal)
  const { nameOf } = useRoster()
  const columns = useMemo(() => entryColumns({ volume, path }, nameOf, refusal), [volume, path, nameOf, refusal])
  const link = (params: Record<string, string>): string =>
    href(
      ['files', volume],
      Object.fromEntries(Object.entries({ path, sort, ...params }).filter(([, value]) => value !== '')),
    )
  const empty = prefix ? (
    <Empty icon="search" title="No matching names">
      No name in this folder starts with “{prefix}”. Case matters.
    </Empty>
  ) : (
    <Empty icon="folder" title="This folder is empty">
      {!refusal && 'Drop files or folders here, or choose Upload.'}
    </Empty>
  )
  return (
    <>
      <div class="toolbar">
        <PathLinks {...location} hrefOf={(to) => href(['files', volume], { path: to })} />
        <SearchBox
          label="Name starts with"
          placeholder="Name starts with…"
          value={typed}
          onChange={(text) => navigate(link({ prefix: text }), { replace: true })}
        />
        <Button icon="download" disabled={!query.data} onClick={() => downloadFolder(location)}>
          Download all
        </Button>
        <AddButtons {...location} refusal={refusal} />
      </div>
      {refusal && query.data && (
        <Notice>
          <Message text={refusal} />
        </Notice>
      )}
      <Loaded query={query}>
        {({ entries, next }) => (
          <>
            {(next || after) && (
              <div class="row">
                <span class="muted spacer">
                  Showing {plural(entries.length, 'item')} of a larger folder. Sorting applies to this page only.
                </span>
                {after && (
                  <Button small href={link({ prefix })}>
                    First page
                  </Button>
                )}
                {next && (
                  <Button small href={link({ prefix, after: next })}>
                    Next page
                  </Button>
                )}
              </div>
            )}
            <Card flush>
              <Table
                key={after}
                label="Files"
                rows={entries}
                rowKey={({ name }) => name}
                columns={columns}
                empty={empty}
                rowHref={({ name, type }) =>
                  link(type === 'directory' ? { path: joinPath(path, name) } : { prefix, after, file: name })
                }
              />
            </Card>
          </>
        )}
      </Loaded>
      {file && <FileDialog volume={volume} path={joinPath(path, file)} onClose={() => setFile('')} />}
      {isDragging && <div class="files-drop">{refusal ?? `Drop to upload to ${volume}:${displayName(path)}`}</div>}
    </>
  )
}

function downloadFolder({ volume, path }: Location): Promise<void> {
  const filename = `${namesOf(path).at(-1) ?? volume}.tar`
  return download(filename, (request) => request('/console/actions/xfs/archive', { json: { volume, path } }))
}

function AddButtons({ volume, path, refusal }: Location & { readonly refusal: string | undefined }): JSX.Element {
  const filePicker = useRef<HTMLInputElement>(null)
  const folderPicker = useRef<HTMLInputElement>(null)
  const [isNaming, setNaming] = useState(false)
  const [isPreparing, setPreparing] = useState(false)
  const upload = async (input: HTMLInputElement): Promise<void> => {
    const files = Array.from(input.files ?? [])
    // Otherwise, choosing the same file again would not count as a change.
    input.value = ''
    if (!input.webkitdirectory) return uploadFiles(files, { volume, path })
    setPreparing(true)
    await uploadFolder(files, { volume, path }).finally(() => setPreparing(false))
  }
  const onChange = (event: { readonly currentTarget: HTMLInputElement }): void =>
    void upload(event.currentTarget).catch(toastError)
  return (
    <div class="row">
      <Button icon="plus" disabledReason={refusal} onClick={() => setNaming(true)}>
        New folder
      </Button>
      <Button icon="folder" busy={isPreparing} disabledReason={refusal} onClick={() => folderPicker.current?.click()}>
        Upload folder
      </Button>
      <Button variant="primary" icon="upload" disabledReason={refusal} onClick={() => filePicker.current?.click()}>
        Upload
      </Button>
      <input ref={filePicker} type="file" multiple hidden onChange={onChange} />
      <input ref={folderPicker} type="file" hidden onChange={onChange} {...{ webkitdirectory: true }} />
      {isNaming && (
        <NameDialog
          title="New folder"
          onSubmit={(name) => makeDirectory({ volume, path: joinPath(path, name) })}
          onClose={() => setNaming(false)}
        />
      )}
    </div>
  )
}

/** Returns why the member cannot change a directory, if that is known. */
function useWriteRefusal({ volume, path }: Location): string | undefined {
  const isSnapshot = namesOf(path)[0] === SNAPSHOTS
  const probe = joinPath(path, PROBE_NAME)
  const { data } = useQuery<Writable>(
    isSnapshot ? undefined : withQuery(volumeRoute(volume, '/writable'), { path: probe }),
  )
  if (isSnapshot) return 'Snapshots are read-only.'
  // A full volume must still let the user delete files.
  if (!data?.refusal || data.refusal.code === 'EDQUOT') return undefined
  const { code, message, hint } = data.refusal
  return code === 'EACCES'
    ? `You do not have permission to change this folder; ${hint}.`
    : `You cannot change this folder: ${message.replace(`${probe}: `, '')}; ${hint}.`
}

function readerOf({ volume, path }: Location, signal: AbortSignal): DirectoryReader {
  return {
    page: (after) => api.get<FileEntries>(volumeRoute(volume, '/entries'), { query: { path, after }, signal }),
    find: (name) => findEntry({ volume, path: joinPath(path, name) }, true),
  }
}
