import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { ListedFile, ResultsReply } from '../../../../../aem/commands/results/index.ts'
import { isFinal, parseUnitId } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { listText } from '../../../../../overlay/index.ts'
import { api, formatBytes, href, plural, useParam, useQuery, useRoster, withQuery } from '../../../lib/index.ts'
import {
  Button,
  Card,
  Dialog,
  download,
  Empty,
  IconButton,
  Loaded,
  Preview,
  SearchBox,
  Table,
  Time,
  type Column,
  type Requester,
} from '../../../ui/index.ts'
import { runJobAction, shortJobId, Warnings } from '../common/index.ts'

const COLUMNS: Column<ListedFile>[] = [
  {
    id: 'name',
    header: 'File',
    grow: 4,
    minWidth: 90,
    cell: ({ name }) => <span title={name}>{name}</span>,
    sort: ({ name }) => name,
  },
  { id: 'unit', header: 'From', minWidth: 84, cell: ({ unit }) => unit },
  {
    id: 'size',
    header: 'Size',
    width: 80,
    align: 'right',
    cell: ({ bytes }) => formatBytes(bytes),
    sort: ({ bytes }) => bytes,
  },
  {
    id: 'modified',
    header: 'Modified',
    width: 128,
    align: 'right',
    optional: true,
    cell: ({ mtimeMs }) => <Time ms={mtimeMs} />,
    sort: ({ mtimeMs }) => mtimeMs,
  },
  {
    id: 'download',
    header: '',
    width: 48,
    cell: (file) => <IconButton icon="download" label={`Download ${file.name}`} onClick={() => downloadFile(file)} />,
  },
]

export function Results({ job: { id, state, status, description } }: { readonly job: Job }): JSX.Element {
  const [search, setSearch] = useParam('file')
  const [previewed, setPreviewed] = useParam('preview')
  const query = useQuery(`results ${id} ${status}`, {
    load: (signal) => runJobAction<ResultsReply>('results', { id }, signal),
    everyMs: isFinal(state) ? 0 : 10_000,
    keepPrevious: true,
  })
  const rows = useMemo(
    () => query.data?.files.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase())) ?? [],
    [query.data, search],
  )
  const shown = query.data?.files.find((file) => keyOf(file) === previewed)
  const empty = search ? (
    <Empty icon="search" title="No files match" />
  ) : (
    <NoFiles unlisted={query.data?.unlisted ?? []} onRetry={query.refresh} />
  )
  return (
    <Loaded query={query}>
      {({ files, omissions, warnings }) => (
        <div class="stack">
          <Warnings title="Not listed" lines={omissions} />
          <Warnings title="Warnings" lines={warnings} />
          <div class="toolbar">
            <SearchBox label="Search files" placeholder="File name" value={search} onChange={setSearch} />
            <span class="muted">
              {plural(rows.length, 'file')}, {formatBytes(rows.reduce((sum, { bytes }) => sum + bytes, 0))}
            </span>
            <Button icon="download" disabled={files.length === 0} onClick={() => downloadAll(id)}>
              Download all
            </Button>
          </div>
          <Card flush>
            <Table
              label="Result files"
              rows={rows}
              rowKey={keyOf}
              rowHref={previewLink}
              columns={COLUMNS}
              empty={empty}
            />
          </Card>
          <p class="small muted">
            To fetch them from a terminal, run <code>roost get --all {shortJobId(id)}</code>.
          </p>
          {shown && (
            <ResultDialog file={shown} folder={description?.stage.directory} onClose={() => setPreviewed('')} />
          )}
        </div>
      )}
    </Loaded>
  )
}

/** Says that there are no files only if every machine that may have some has answered. */
function NoFiles({
  unlisted,
  onRetry,
}: Pick<ResultsReply, 'unlisted'> & { readonly onRetry: () => void }): JSX.Element {
  const names = useRoster()
  if (unlisted.length === 0)
    return (
      <Empty icon="file" title="No result files">
        Files that the job writes in its working directory appear here.
      </Empty>
    )
  const unreachable = unlisted.filter(({ isUnreachable }) => isUnreachable).map(({ node }) => names.node(node))
  const title =
    unreachable.length > 0 ? `${listText(unreachable)} could not be reached` : 'The results could not be listed'
  return (
    <Empty icon="file" title={title} action={<Button onClick={onRetry}>Try again</Button>}>
      The job may have written files that are not shown.
    </Empty>
  )
}

interface DialogProps {
  readonly file: ListedFile
  readonly folder: string | undefined
  readonly onClose: () => void
}

function ResultDialog({ file, folder, onClose }: DialogProps): JSX.Element {
  const open = (bytesMax: number, signal: AbortSignal): Promise<Response> =>
    requestFile((path, options) => api.fetch(path, { ...options, signal }), file, bytesMax)
  const action = (
    <>
      <Button href={href(['jobs', 'history'], { file: file.name, folder })}>History</Button>
      <Button variant="primary" icon="download" onClick={() => downloadFile(file)}>
        Download
      </Button>
    </>
  )
  return (
    <Dialog wide title={file.name} onClose={onClose} footer={action}>
      <Preview key={keyOf(file)} id={`${file.mtimeMs} ${file.bytes}`} open={open} />
    </Dialog>
  )
}

function keyOf({ unitId, name }: ListedFile): string {
  return `${unitId}/${name}`
}

function previewLink(file: ListedFile): string {
  return withQuery(location.pathname, {
    ...Object.fromEntries(new URLSearchParams(location.search)),
    preview: keyOf(file),
  })
}

function downloadAll(id: string): Promise<void> {
  return download(`${shortJobId(id)}.tar`, (request) => request('/console/actions/aem/archive', { json: { id } }))
}

function downloadFile(file: ListedFile): Promise<void> {
  const filename = file.name.slice(file.name.lastIndexOf('/') + 1).toWellFormed()
  // The file may have grown since it was listed.
  return download(filename, (request) => requestFile(request, file, Number.MAX_SAFE_INTEGER))
}

function requestFile<Reply>(
  request: Requester<Reply>,
  { node, replica, unitId, name }: ListedFile,
  bytes: number,
): Promise<Reply> {
  const { jobId } = parseUnitId(unitId)!
  return request(`/aem/jobs/${jobId}/results/file`, { json: { node, replica, unitId, name, bytes } })
}
