import type { JSX } from 'preact'
import { listText } from '../../../../overlay/index.ts'
import type { RolloutDetails, RolloutView } from '../../../../plugins/fleet/service/rollout/index.ts'
import { plural, useParam, useQuery } from '../../lib/index.ts'
import { Badge, Card, Empty, Facts, Loaded, Message, Notice, Select, StackedBar, Table, Time } from '../../ui/index.ts'
import { barParts, MACHINE_COLUMN, stateColumn, textColumn, type States } from './columns.tsx'
import { Controls } from './controls.tsx'

type Row = RolloutDetails['nodes'][number]

const ROLLOUT_STATES: States<RolloutView['state']> = {
  running: { label: 'Running', tone: 'info' },
  paused: { label: 'Paused', tone: 'warning' },
  failed: { label: 'Failed', tone: 'danger' },
  cancelled: { label: 'Cancelled', tone: 'neutral' },
  completed: { label: 'Completed', tone: 'success' },
}

const NODE_STATES: States<Row['state']> = {
  failed: { label: 'Failed', tone: 'danger' },
  updating: { label: 'Updating', tone: 'info' },
  draining: { label: 'Draining', tone: 'accent' },
  retrying: { label: 'Retrying', tone: 'info' },
  missed: { label: 'Missed', tone: 'warning' },
  declined: { label: 'Declined', tone: 'warning' },
  skipped: { label: 'Skipped', tone: 'warning' },
  done: { label: 'Done', tone: 'success' },
  pending: { label: 'Pending', tone: 'neutral' },
}

const COLUMNS = [MACHINE_COLUMN, stateColumn(NODE_STATES), textColumn<Row>('Detail', 5, ({ detail }) => detail)]

function titleOf({ id, version, action }: RolloutView): string {
  return `Rollout ${id}: ${action ?? `version ${version}`}`
}

export function Rollouts(props: { rollouts: readonly RolloutView[]; hasVersions: boolean }): JSX.Element {
  const { rollouts, hasVersions } = props
  const [chosen, choose] = useParam('rollout')
  const shown = rollouts.find(({ id }) => String(id) === chosen) ?? rollouts[0]
  const query = useQuery<RolloutDetails>(shown && `/fleet/rollouts/${shown.id}`, { everyMs: 2_000 })
  if (!shown)
    return (
      <Card>
        <Empty icon="refresh" title="No rollouts yet" command={`roost fleet ${hasVersions ? 'rollout' : 'apply DIR'}`}>
          Store a directory of profiles, and then roll it out a few machines at a time.
        </Empty>
      </Card>
    )
  const options = rollouts.map((rollout, index) =>
    index === 0 ? { value: '', label: 'Latest' } : { value: String(rollout.id), label: titleOf(rollout) },
  )
  const value = shown === rollouts[0] ? '' : chosen
  const picker = <Select label="Rollout" hideLabel value={value} options={options} onChange={choose} />
  return (
    <Card flush title={titleOf(shown)} actions={rollouts.length > 1 && picker}>
      <Loaded query={query}>{(rollout) => <Progress rollout={rollout} />}</Loaded>
    </Card>
  )
}

function Progress({ rollout }: { rollout: RolloutDetails }): JSX.Element {
  const { state, nodes, counts, where, waitingFor } = rollout
  const { label, tone } = ROLLOUT_STATES[state]
  const failed = nodes.find((node) => node.state === 'failed')
  const drained = nodes.filter(({ isDrained }) => isDrained).map(({ name }) => name)
  return (
    <>
      <div class="stack rollouts-summary">
        <div class="row">
          <Badge tone={tone} dot>
            {label}
          </Badge>
          <strong>
            {counts['done'] ?? 0} of {plural(nodes.length, 'machine')} done
          </strong>
          <Controls rollout={rollout} />
        </div>
        <StackedBar label="Progress" parts={barParts(NODE_STATES, nodes)} legend />
        {state === 'failed' && failed && (
          <Notice tone="danger" title={`${failed.name} failed, so the rollout has stopped`}>
            <div>{failed.detail}</div>
            <div>Fix the cause and resume, which tries that machine again, or cancel the rollout.</div>
          </Notice>
        )}
        {drained.length > 0 && (
          <Notice tone="warning" title={`${listText(drained)} ${drained.length === 1 ? 'is' : 'are'} still drained`}>
            A machine whose change has failed takes no jobs. Once it works, return it to service with{' '}
            <code>roost fleet undrain</code>.
          </Notice>
        )}
        {state === 'running' && waitingFor && (
          <Notice tone="warning" title="Waiting">
            <Message text={waitingFor} />
          </Notice>
        )}
        <Facts
          items={[
            ['Started', [<Time ms={rollout.startedAtMs} />, ` by ${rollout.by}`]],
            ['Machines', where === 'true' ? 'All that are enrolled' : <code>{where}</code>],
            [
              'Pace',
              `${rollout.batchCount} at a time${rollout.minAvailableCount > 0 ? `, keeping ${rollout.minAvailableCount} available` : ''}`,
            ],
            rollout.check && ['Health check', rollout.check],
          ]}
        />
      </div>
      <Table<Row> label="Rollout progress" rows={nodes} columns={COLUMNS} rowKey={({ id }) => id} defaultSort="state" />
    </>
  )
}
