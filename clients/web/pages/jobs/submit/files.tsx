import type { JSX } from 'preact'
import { useRef } from 'preact/hooks'
import { formatBytes } from '../../../lib/index.ts'
import { Button, IconButton, toast } from '../../../ui/index.ts'

export interface ChosenFile {
  readonly name: string
  readonly bytes: Uint8Array
}

/** The daemon's limit. Checking it here avoids reading a huge file. */
const ATTACHMENTS_BYTES_MAX = 7 * 1024 ** 2

interface FileButtonProps {
  readonly label: string
  readonly multiple?: boolean
  readonly bytesMax: number
  /** The files that were chosen before. They count towards the limit, unless a new one has the same name. */
  readonly kept?: readonly ChosenFile[]
  /** What to do about files that are too large. */
  readonly advice: string
  readonly onFiles: (files: readonly ChosenFile[]) => void
}

export function FileButton({
  label,
  multiple = false,
  bytesMax,
  kept = [],
  advice,
  onFiles,
}: FileButtonProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null)
  const read = async (element: HTMLInputElement): Promise<void> => {
    const files = Array.from(element.files ?? [])
    // Allows choosing the same file again after it has been edited.
    element.value = ''
    const sizes = new Map(kept.map(({ name, bytes }) => [name, bytes.length]))
    for (const { name, size } of files) sizes.set(name, size)
    const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0)
    if (bytes > bytesMax)
      throw new Error(`${formatBytes(bytes)} exceeds the limit of ${formatBytes(bytesMax)}. ${advice}`)
    onFiles(
      await Promise.all(
        files.map(async (file) => ({ name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) })),
      ),
    )
  }
  return (
    <>
      <Button icon="upload" onClick={() => input.current?.click()}>
        {label}
      </Button>
      <input
        ref={input}
        type="file"
        hidden
        multiple={multiple}
        aria-label={label}
        onChange={({ currentTarget }) =>
          void read(currentTarget).catch((error: Error) => toast(error.message, 'danger'))
        }
      />
    </>
  )
}

export function AttachedFiles({
  files,
  onChange,
}: {
  readonly files: readonly ChosenFile[]
  readonly onChange: (files: readonly ChosenFile[]) => void
}): JSX.Element {
  const add = (added: readonly ChosenFile[]): void =>
    onChange([...new Map([...files, ...added].map((file) => [file.name, file])).values()])
  return (
    <div class="row">
      <FileButton
        label="Attach files"
        multiple
        bytesMax={ATTACHMENTS_BYTES_MAX}
        kept={files}
        advice="Upload large files to a volume, and list them under stage.from."
        onFiles={add}
      />
      {files.length === 0 && (
        <span class="small muted">
          The job finds them in its working directory. Up to {formatBytes(ATTACHMENTS_BYTES_MAX)} in total.
        </span>
      )}
      {files.map((file) => (
        <span key={file.name} class="jobs-attachment">
          <span class="truncate">{file.name}</span>
          <span class="small muted">{formatBytes(file.bytes.length)}</span>
          <IconButton
            icon="close"
            label={`Remove ${file.name}`}
            onClick={() => onChange(files.filter((one) => one !== file))}
          />
        </span>
      ))}
    </div>
  )
}
