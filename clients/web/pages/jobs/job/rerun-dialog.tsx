import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { RerunReply } from '../../../../../aem/commands/launch/index.ts'
import { hasElement, indexesOf, isFinal } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { href, navigate, plural, useQuery } from '../../../lib/index.ts'
import { Checkbox, FormDialog, Loaded, TextField, toast } from '../../../ui/index.ts'
import { runJobAction, setSubmitWarnings, SubmitKey, Warnings, type RunGroup } from '../common/index.ts'
import { Source } from './source.tsx'

interface Props {
  readonly job: Job
  /** The first run of an array, which has all elements. */
  readonly firstId: string
  readonly groups: readonly RunGroup[]
  readonly onClose: () => void
}

/** Shows the description that will be signed, and asks for the job's secrets, which cannot be read back. */
export function RerunDialog({ job, firstId, groups, onClose }: Props): JSX.Element {
  const unsuccessful = groups.filter(({ state }) => isFinal(state) && state !== 'done')
  const failedCount = unsuccessful.reduce((sum, { count }) => sum + count, 0)
  const [failed, setFailed] = useState(failedCount > 0)
  const [deps, setDeps] = useState(true)
  const [secrets, setSecrets] = useState<ReadonlyMap<string, string>>(new Map())
  // A partial rerun may have better settings than the first run, but can repeat only its own elements.
  const isOwn = (index: number): boolean => job.array?.groups.some((group) => hasElement(group, index)) ?? false
  const hasAll = job.id === firstId || (failed && unsuccessful.every((group) => indexesOf(group).every(isOwn)))
  const request = { id: hasAll ? job.id : firstId, failed, deps }
  const submitKey = useMemo(() => new SubmitKey(), [failed, deps, secrets])
  const load = (signal?: AbortSignal): Promise<RerunReply & { warnings: readonly string[] }> =>
    runJobAction('rerun', request, signal)
  const preview = useQuery(`rerun ${JSON.stringify(request)}`, { load, everyMs: 0 })
  const submit = async (): Promise<void> => {
    const confirmed = (preview.data ?? (await load())).digest
    const { id = '', warnings } = await submitKey
      .use((fields) =>
        runJobAction<RerunReply>('rerun', { ...request, ...fields, confirmed, secrets: Object.fromEntries(secrets) }),
      )
      .catch((thrown: unknown) => {
        preview.refresh()
        throw thrown
      })
    setSubmitWarnings(id, warnings)
    toast('Submitted the job again')
    navigate(href(['jobs', id]))
  }
  return (
    <FormDialog title={`Rerun ${job.name}`} submitLabel="Rerun" onSubmit={submit} onClose={onClose} wide>
      <p class="muted">
        This submits a new job with the original files.{!isFinal(job.state) && ` The original is still ${job.status}.`}
      </p>
      {failedCount > 0 && (
        <Checkbox
          label={`Only the ${plural(failedCount, 'element')} that did not succeed`}
          value={failed}
          onChange={setFailed}
        />
      )}
      {job.description?.after && <Checkbox label="Wait for its dependencies" value={deps} onChange={setDeps} />}
      {preview.data?.secrets.map((name) => (
        <TextField
          key={name}
          label={`Secret ${name}`}
          type="password"
          required
          value={secrets.get(name) ?? ''}
          onChange={(value) => setSecrets(new Map(secrets).set(name, value))}
        />
      ))}
      <Loaded query={preview}>
        {({ text, warnings }) => (
          <>
            <Warnings title="Warnings" lines={warnings} />
            <Source label="Description" text={text} />
          </>
        )}
      </Loaded>
    </FormDialog>
  )
}
