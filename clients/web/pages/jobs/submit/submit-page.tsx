import type { JSX } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { toString } from 'uint8arrays/to-string'
import type { SubmitReply } from '../../../../../aem/commands/launch/index.ts'
import { encodingOf } from '../../../../../lib/terminal/encoding.ts'
import { ApiError, connection, href, navigate, plural, sentence, useParam, useSession } from '../../../lib/index.ts'
import { Button, Card, ErrorNotice, Notice, Page, Tabs, TextArea, TextField, toast } from '../../../ui/index.ts'
import { NO_MEMBER, runJobAction, setSubmitWarnings, SubmitKey, Warnings } from '../common/index.ts'
import { Editor } from './editor.tsx'
import { AttachedFiles, FileButton, type ChosenFile } from './files.tsx'
import { FieldError, FORM_FIELDS, jobFileOf, secretNamesIn, secretsOf, type FormValues } from './form-fields.ts'

const SCRIPT_BYTES_MAX = 4 * 1024 ** 2
/** The file name of pasted text, which is also a script's default job name. */
const PASTED_NAME = 'job'
const TABS = [
  { id: 'form', label: 'Command' },
  { id: 'file', label: 'Job file or script' },
]

interface Draft {
  readonly values: FormValues
  readonly name: string
  readonly text: string
  /** The opened file, which is sent unchanged until its text is edited. */
  readonly bytes?: Uint8Array | undefined
  readonly attachments: readonly ChosenFile[]
  readonly secrets: string
}

const BLANK: Draft = { values: {}, name: PASTED_NAME, text: '', attachments: [], secrets: '' }
/** The unsubmitted draft survives a visit to another page, but not a reload. It is only in memory, as it has secrets. */
let kept = BLANK
const submitKey = new SubmitKey()
// The next user must not see the values. The names stay, so that the job cannot be submitted without them.
connection.subscribe(() => {
  if (connection.value === 'logged-out') kept = { ...kept, secrets: secretNamesIn(kept.secrets).join('\n') }
})

export function SubmitPage(): JSX.Element {
  const { member } = useSession()
  const [tab, setTab] = useParam('tab', 'form')
  const [draft, setDraft] = useState(kept)
  const [outcome, setOutcome] = useState<Error | (SubmitReply & { readonly warnings: readonly string[] })>()
  const buttons = useRef<HTMLDivElement>(null)
  const isFile = tab === 'file'
  const change = (fields: Partial<Draft>): void => {
    setDraft((kept = { ...kept, ...fields }))
    submitKey.reset()
    setOutcome(undefined)
  }
  const send = async (dryRun: boolean): Promise<void> => {
    setOutcome(undefined)
    try {
      const encoder = new TextEncoder()
      const file = isFile
        ? { name: kept.name, bytes: kept.bytes ?? encoder.encode(kept.text) }
        : { name: PASTED_NAME, bytes: encoder.encode(jobFileOf(kept.values)) }
      const request = {
        file: encoded(file),
        attachments: kept.attachments.map(encoded),
        secrets: secretsOf(kept.secrets),
        user: member?.name,
        dryRun,
      }
      const post = (fields = {}) => runJobAction<SubmitReply>('submit', { ...request, ...fields })
      const reply = await (dryRun ? post() : submitKey.use(post))
      const warnings = isFile ? reply.warnings : reply.warnings.map(withoutPosition)
      const id = reply.jobs[0]?.id
      if (id === undefined) return setOutcome({ ...reply, warnings })
      kept = BLANK
      setSubmitWarnings(id, warnings)
      toast(`Submitted ${plural(reply.jobs.length, 'job')}`)
      navigate(href(['jobs', id]))
    } catch (thrown) {
      setOutcome(isFile ? (thrown as Error) : inField(thrown as Error))
    }
  }
  const open = ([file]: readonly ChosenFile[]): void => {
    if (file)
      change({ ...file, text: new TextDecoder(encodingOf(file.bytes)).decode(file.bytes).replaceAll(/\r\n?/g, '\n') })
  }
  const errorIn = (path: string): string | undefined =>
    outcome instanceof FieldError && outcome.path === path ? outcome.message : undefined
  const bind = (path: string): { value: string; onChange: (value: string) => void; error: string | undefined } => ({
    value: draft.values[path] ?? '',
    onChange: (value) => change({ values: { ...kept.values, [path]: value } }),
    error: errorIn(path),
  })
  const onKeyDown = ({ key, ctrlKey, metaKey, target }: KeyboardEvent): void => {
    if (key === 'Enter' && (ctrlKey || metaKey || target instanceof HTMLInputElement))
      buttons.current?.querySelector('button')?.click()
  }
  const mark =
    isFile && outcome instanceof ApiError && outcome.line && outcome.message.startsWith(`${draft.name}:`)
      ? outcome
      : undefined
  const refusal = !member
    ? NO_MEMBER
    : isFile && draft.text.trim() === ''
      ? 'Paste or open a job file first.'
      : undefined
  return (
    <Page title="New job" crumbs={[{ label: 'Jobs', href: '/jobs' }]}>
      <Tabs
        label="Kind of job"
        value={isFile ? 'file' : 'form'}
        tabs={TABS}
        onChange={(id) => {
          setTab(id)
          change({})
        }}
      >
        <div class="jobs-submit" onKeyDown={onKeyDown}>
          <Card>
            <div class="stack">
              {isFile ? (
                <>
                  <div class="row">
                    <FileButton
                      label="Open file"
                      bytesMax={SCRIPT_BYTES_MAX}
                      advice="Attach data separately."
                      onFiles={open}
                    />
                    <span class="small muted">
                      Or paste a job file, a Slurm script, or anything else that <code>roost submit</code> reads.
                    </span>
                  </div>
                  <Editor text={draft.text} onChange={(text) => change({ text, bytes: undefined })} mark={mark} />
                  {mark && (
                    <ErrorNotice
                      error={{ message: `Line ${mark.line}: ${withoutPosition(mark.message)}`, hint: mark.hint }}
                    />
                  )}
                </>
              ) : (
                <>
                  <TextArea
                    label="Command"
                    mono
                    rows={4}
                    placeholder="python3 train.py --epochs 10"
                    hint="Runs with bash, once on each machine."
                    {...bind('run')}
                  />
                  <div class="jobs-fields">
                    {FORM_FIELDS.map(({ path, label, placeholder }) => (
                      <TextField key={path} label={label} placeholder={placeholder} {...bind(path)} />
                    ))}
                  </div>
                </>
              )}
              <AttachedFiles files={draft.attachments} onChange={(attachments) => change({ attachments })} />
              <TextArea
                label="Secrets"
                mono
                rows={2}
                placeholder="NAME=value"
                hint="Optional variables, one per line, that are kept out of the job's description."
                value={draft.secrets}
                onChange={(secrets) => change({ secrets })}
                error={errorIn('secrets')}
              />
              {outcome instanceof Error
                ? !mark && !(outcome instanceof FieldError) && <ErrorNotice error={outcome} />
                : outcome && <Checked {...outcome} />}
              <div class="row" ref={buttons}>
                <Button variant="primary" disabledReason={refusal} onClick={() => send(false)}>
                  Submit
                </Button>
                <Button disabledReason={refusal} onClick={() => send(true)}>
                  Check
                </Button>
              </div>
            </div>
          </Card>
        </div>
      </Tabs>
    </Page>
  )
}

function Checked({ jobs, warnings }: SubmitReply & { readonly warnings: readonly string[] }): JSX.Element {
  return (
    <>
      <Notice tone="info" title="No errors found. Nothing was submitted.">
        <ul class="jobs-lines">
          {jobs.map(({ name, elementsCount, headline = 'not checked against the machines' }) => (
            <li>
              {name}
              {elementsCount !== undefined && `, an array of ${plural(elementsCount, 'element')}`}: {headline}
            </li>
          ))}
        </ul>
      </Notice>
      <Warnings title="Warnings" lines={warnings} />
    </>
  )
}

function encoded({ name, bytes }: ChosenFile): { name: string; base64: string } {
  return { name, base64: toString(bytes, 'base64pad') }
}

function withoutPosition(message: string): string {
  return message.replace(/^.*?:\d+:\d+: /, '')
}

/** Moves an error about the generated job file to its field in the form. */
function inField(error: Error): Error {
  const path = error instanceof ApiError ? [error.data?.['path']].flat().join('.') : ''
  if (path !== 'run' && !FORM_FIELDS.some((field) => field.path === path)) return error
  return new FieldError(path, sentence(withoutPosition(error.message).replace(`${path}: `, '')))
}
