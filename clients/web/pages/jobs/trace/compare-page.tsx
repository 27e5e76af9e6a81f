import type { JSX } from 'preact'
import type { Comparison, JobList, JobSummary } from '../../../../../aem/service/index.ts'
import { formatTime, href, useParam, useQuery, useSession, withQuery } from '../../../lib/index.ts'
import { Button, Card, Empty, ErrorNotice, Loaded, Page, Select } from '../../../ui/index.ts'
import { runJobAction, RUNS_CRUMBS, shortJobId, useRuns, Warnings } from '../common/index.ts'
import { FileChanges, SettingChanges } from './changes.tsx'

/** How many runs the menus offer. Any other can be selected in the list. */
const CHOICES_COUNT_MAX = 200
const COMMAND_CHARS_MAX = 60

/** Shows how two of the member's runs differ, like `roost diff`. */
export function ComparePage(): JSX.Element {
  const [from, setFrom] = useParam('from')
  const [to, setTo] = useParam('to')
  const user = useSession().member?.id
  const list = useQuery<JobList>(
    user && withQuery('/aem/jobs', { all: true, reserved: false, user, limit: CHOICES_COUNT_MAX }),
    { everyMs: 0 },
  )
  const runs = useRuns(list.data?.jobs)
  const query = useQuery(from && to ? `diff ${from} ${to}` : undefined, {
    load: (signal) => runJobAction<Comparison>('diff', { from, to }, signal),
    everyMs: 0,
  })
  const picker = (label: string, id: string, onChange: (id: string) => void): JSX.Element => {
    const unlisted = runs.some((run) => run.id === id) ? [] : [{ value: id, label: id || 'Choose a run' }]
    return (
      <div class="jobs-run-picker">
        <Select label={label} value={id} onChange={onChange} options={[...unlisted, ...runs.map(optionOf)]} />
        {id && <Button href={href(['jobs', id])}>Open</Button>}
      </div>
    )
  }
  return (
    <Page title="Compare runs" crumbs={RUNS_CRUMBS}>
      <div class="grid">
        {picker('From (-)', from, setFrom)}
        {picker('To (+)', to, setTo)}
      </div>
      {list.error && <ErrorNotice error={list.error} onRetry={list.refresh} />}
      {from && to ? (
        <Loaded query={query}>{(comparison) => <Differences {...comparison} />}</Loaded>
      ) : (
        <Card>
          <Empty title="Choose two runs">This page shows how their commands, inputs and results differ.</Empty>
        </Card>
      )}
    </Page>
  )
}

function optionOf({ id, name, run, submittedAtMs }: JobSummary): { value: string; label: string } {
  const command = Array.from(run?.command ?? name)
  // Runs often differ in their last arguments.
  const end = (command.length > COMMAND_CHARS_MAX ? '…' : '') + command.slice(-COMMAND_CHARS_MAX).join('')
  return { value: id, label: `${shortJobId(id)} · ${end} · ${formatTime(submittedAtMs)}` }
}

function Differences(comparison: Comparison & { readonly warnings: readonly string[] }): JSX.Element {
  const { settings, variables, inputs, results, omissions, warnings } = comparison
  const none = <p class="muted">{omissions.length > 0 ? 'None among what could be compared.' : 'No differences.'}</p>
  return (
    <div class="stack">
      <Warnings title="Not compared" lines={omissions} />
      <Warnings title="Warnings" lines={warnings} />
      <Card title="Command and settings">{settings.length > 0 ? <SettingChanges changes={settings} /> : none}</Card>
      <Card title="Variables">{variables.length > 0 ? <SettingChanges changes={variables} /> : none}</Card>
      <Card title="Input files">{inputs.length > 0 ? <FileChanges changes={inputs} /> : none}</Card>
      <Card title="Results">{results.length > 0 ? <FileChanges changes={results} /> : none}</Card>
    </div>
  )
}
