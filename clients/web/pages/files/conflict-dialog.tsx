import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { ListedConflict } from '../../../../xfs/service/index.ts'
import { api, ApiError, formatBytes, formatTime, href, useRoster } from '../../lib/index.ts'
import { Button, Dialog, download, ErrorNotice, Facts, toast } from '../../ui/index.ts'
import { FilePreview } from './file-dialog.tsx'
import { displayName, fileRoute, namesOf, volumeRoute } from './paths.ts'

type Choice = ListedConflict['choices'][number]
type Version = NonNullable<ListedConflict['current']>

interface ConflictDialogProps {
  readonly volume: string
  readonly conflict: ListedConflict
  readonly onClose: () => void
}

const WITH_COPY = { current: 'Keep current', other: 'Keep other', both: 'Keep both' }
const WITHOUT_COPY = { current: 'Keep as it is', other: 'Delete it', both: 'Keep both' }

/** Shows the versions of a conflict side by side, and resolves it. */
export function ConflictDialog({ volume, conflict, onClose }: ConflictDialogProps): JSX.Element {
  const { id, path, description, current, other, choices } = conflict
  const [error, setError] = useState<unknown>()
  const resolve = async (keep: Choice): Promise<void> => {
    try {
      await api.post(volumeRoute(volume, `/conflicts/${encodeURIComponent(id)}`), { keep })
    } catch (thrown) {
      // If the conflict has changed, reloading the list closes this dialog and says so.
      if (!(thrown instanceof ApiError && thrown.code === 'ESTALE')) setError(thrown)
      return
    }
    const loser = { current: other, other: current, both: undefined }[keep]
    toast(`Resolved ${displayName(path)}${loser ? '\nThe version that you did not keep is in the trash.' : ''}`)
    onClose()
  }
  const footer = (
    <>
      {error !== undefined && <ErrorNotice error={error} />}
      {choices.map((keep) => (
        <Button key={keep} onClick={() => resolve(keep)}>
          {(other ? WITH_COPY : WITHOUT_COPY)[keep]}
        </Button>
      ))}
    </>
  )
  return (
    <Dialog wide title={`Conflict in ${displayName(path)}`} onClose={onClose} footer={footer}>
      <p>
        {description}. {other && 'If you keep one version, it gets this name and the other goes to the trash.'}
      </p>
      <div class="grid">
        {current && <VersionView title="Current version" volume={volume} version={current} />}
        {other && <VersionView title="Other version" volume={volume} version={other} />}
      </div>
    </Dialog>
  )
}

function VersionView({
  title,
  volume,
  version,
}: {
  readonly title: string
  readonly volume: string
  readonly version: Version
}): JSX.Element {
  const { path, type, sizeBytes, modifiedMs, author } = version
  const { nameOf } = useRoster()
  const name = namesOf(path).at(-1) ?? volume
  return (
    <section class="stack files-version" aria-label={title}>
      <div class="row">
        <h3 class="spacer">{title}</h3>
        {type === 'file' && (
          <Button small icon="download" onClick={() => download(name, fileRoute({ volume, path }))}>
            Download
          </Button>
        )}
        {type === 'directory' && (
          <Button small icon="folder" href={href(['files', volume], { path })}>
            Open folder
          </Button>
        )}
        {type === 'link' && (
          <Button small icon="link" href={href(['files', volume], { path: path.slice(0, -name.length), file: name })}>
            Show link
          </Button>
        )}
      </div>
      <Facts
        items={[
          ['Name', displayName(name)],
          ['Changed by', nameOf(author)],
          ['Modified', formatTime(modifiedMs)],
          type === 'file' && ['Size', formatBytes(sizeBytes)],
        ]}
      />
      {type === 'file' && <FilePreview volume={volume} {...version} />}
    </section>
  )
}
