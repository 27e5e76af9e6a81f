import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { formatBytes, useQuery } from '../lib/index.ts'
import { readPreview, TEXT_BYTES_MAX, type PreviewContent } from './preview-content.ts'
import { Loaded } from './states.tsx'

interface PreviewProps {
  /** Identifies the file and its version. The file is read again when this changes. */
  readonly id: string
  readonly open: (bytesMax: number, signal: AbortSignal) => Promise<Response>
}

/** Shows a raster image, or the start of a file as plain text. */
export function Preview({ id, open }: PreviewProps): JSX.Element {
  const load = (signal: AbortSignal): Promise<PreviewContent> => readPreview((bytesMax) => open(bytesMax, signal))
  const query = useQuery(id, { load, everyMs: 0, keepPrevious: true })
  return <Loaded query={query}>{(content) => <Content content={content} />}</Loaded>
}

function Content({ content }: { readonly content: PreviewContent }): JSX.Element {
  const [broken, setBroken] = useState<PreviewContent>()
  if (content === broken) return <p class="preview muted">This image is damaged or incomplete.</p>
  if (content.kind === 'none') return <p class="preview muted">{content.reason}</p>
  if (content.kind === 'image')
    return <img class="preview" alt="Preview" src={content.url} onError={() => setBroken(content)} />
  return (
    <>
      <pre class="preview" role="group" aria-label="Preview" tabIndex={0}>
        {content.text}
      </pre>
      {content.isCut && (
        <p class="muted small">
          Only the first {formatBytes(TEXT_BYTES_MAX)} are shown. Download the file for the rest.
        </p>
      )}
    </>
  )
}
