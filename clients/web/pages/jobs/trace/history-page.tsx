import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import type { JSX } from 'preact'
import { useRef } from 'preact/hooks'
import type { HistoryReply, WrittenVersion } from '../../../../../aem/commands/trace/index.ts'
import { formatBytes, href, navigate, plural, useDebounced, useParam, useQuery } from '../../../lib/index.ts'
import { Badge, Button, Card, Empty, Loaded, Notice, Page, SearchBox, Time, toastError } from '../../../ui/index.ts'
import { folderName, runJobAction, RUNS_CRUMBS, shortJobId, Warnings } from '../common/index.ts'
import { FileChanges } from './changes.tsx'

/** Each search reads the results of many runs, so it waits until the user has stopped typing. */
const TYPING_MS = 700

/** Lists the versions of a file that the member's runs have written, and recognises a copy of one. */
export function HistoryPage(): JSX.Element {
  const [text, setText] = useParam('file')
  const [digest] = useParam('sha256')
  const [folder, setFolder] = useParam('folder')
  const typed = useDebounced(text, TYPING_MS)
  const name = digest ? text : typed.trim()
  const input = useRef<HTMLInputElement>(null)
  const request = { name, sha256: digest || undefined, folder: folder || undefined }
  const query = useQuery(name ? `history ${JSON.stringify(request)}` : undefined, {
    load: (signal) => runJobAction<HistoryReply>('history', request, signal),
    everyMs: 0,
  })
  const choose = async (element: HTMLInputElement): Promise<void> => {
    const [file] = Array.from(element.files ?? [])
    element.value = ''
    if (file) navigate(href(['jobs', 'history'], { file: file.name, sha256: await digestOf(file) }))
  }
  const search = (value: string): void =>
    digest ? navigate(href(['jobs', 'history'], { file: value }), { replace: true }) : setText(value)
  return (
    <Page title="History of a file" crumbs={RUNS_CRUMBS}>
      <div class="toolbar">
        <SearchBox label="File name" placeholder="Name, such as plots/loss.png" value={text} onChange={search} />
        {folder && (
          <Button icon="close" onClick={() => setFolder('')}>
            Only runs from {folderName(folder)}
          </Button>
        )}
        <Button icon="upload" onClick={() => input.current?.click()}>
          Choose a file
        </Button>
        <input
          ref={input}
          type="file"
          hidden
          aria-label="Choose a file"
          onChange={({ currentTarget }) => void choose(currentTarget).catch(toastError)}
        />
      </div>
      {name ? (
        <Loaded query={query}>{(reply) => <History {...reply} hasCopy={digest !== ''} />}</Loaded>
      ) : (
        <Card>
          <Empty icon="file" title="Which run wrote this?">
            Enter a result's name, or choose a copy of it. The copy is not uploaded.
          </Empty>
        </Card>
      )}
    </Page>
  )
}

function History(
  props: HistoryReply & { readonly hasCopy: boolean; readonly warnings: readonly string[] },
): JSX.Element {
  const { versions, searchedCount, inputs, omissions, warnings, hasCopy } = props
  const copy = versions.find(({ isCopy }) => isCopy)
  return (
    <div class="stack">
      <Warnings title="Not searched" lines={omissions} />
      <Warnings title="Warnings" lines={warnings} />
      {copy && <Notice tone="success" title={`Run ${shortJobId(copy.job)} wrote this file, as ${copy.name}`} />}
      {hasCopy && !copy && versions.length > 0 && (
        <Notice tone="warning" title="Your file is none of these versions">
          It was edited, or it comes from another run.
        </Notice>
      )}
      {inputs && inputs.changes.length > 0 && (
        <Card
          title={`${plural(inputs.changes.length, 'input')} changed since run ${shortJobId(inputs.from)}`}
          description={`As sent with ${shortJobId(inputs.to)}, the newest run from its folder.`}
          actions={<CompareButton from={inputs.from} to={inputs.to} label="Compare" />}
        >
          <FileChanges changes={inputs.changes} />
        </Card>
      )}
      {versions.length === 0 ? (
        <Card>
          <Empty icon="search" title="No such result">
            Searched the results of {plural(searchedCount, 'run')}.
          </Empty>
        </Card>
      ) : (
        <Card title="Versions" description={`In the results of ${plural(searchedCount, 'run')}, newest first.`}>
          <ul class="jobs-changes" aria-label="Versions">
            {versions.map((version) => (
              <Version key={`${version.job} ${version.name}`} {...version} />
            ))}
          </ul>
        </Card>
      )}
      <p class="small muted">
        The console cannot read your folder. To compare a result's inputs with the files that are there now, run{' '}
        <code>roost origin FILE</code>.
      </p>
    </div>
  )
}

function Version({ job, name, run, atMs, bytes, isCopy, previous }: WrittenVersion): JSX.Element {
  const place = [folderName(run?.directory), run?.branch].filter(Boolean).join(' on ')
  return (
    <li>
      <div class="row">
        <a class="mono" href={href(['jobs', job], { tab: 'results' })}>
          {shortJobId(job)}
        </a>
        <span class="mono">{name}</span>
        {previous && (
          <Badge tone={previous.isSame ? 'neutral' : 'warning'}>{previous.isSame ? 'same' : 'changed'}</Badge>
        )}
        {isCopy && <Badge tone="success">your file</Badge>}
        <span class="spacer" />
        {previous && <CompareButton from={previous.job} to={job} label="Compare with previous" />}
      </div>
      <div class="mono small">{run?.command}</div>
      <div class="small muted">
        <Time ms={atMs} />, {formatBytes(bytes)}
        {place && `, from ${place}`}
      </div>
    </li>
  )
}

function CompareButton({ from, to, label }: Readonly<Record<'from' | 'to' | 'label', string>>): JSX.Element {
  return (
    <Button small href={href(['jobs', 'compare'], { from, to })}>
      {label}
    </Button>
  )
}

/** Hashes a file piece by piece, which the browser's own function cannot do. */
async function digestOf(file: File): Promise<string> {
  const hash = sha256.create()
  const reader = file.stream().getReader()
  for (let next = await reader.read(); !next.done; next = await reader.read()) hash.update(next.value)
  return bytesToHex(hash.digest())
}
