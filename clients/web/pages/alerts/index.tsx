import type { JSX } from 'preact'
import type { AlertReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import { useParam, useQuery } from '../../lib/index.ts'
import { Card, Empty, Loaded, Page, Table, Tabs, Unanswered } from '../../ui/index.ts'
import { ALERT_COLUMNS, DELIVERY_COLUMNS, RULE_COLUMNS, SILENCE_COLUMNS } from './columns.tsx'

const TABS = [
  { id: 'alerts', label: 'Alerts' },
  { id: 'rules', label: 'Rules' },
  { id: 'silences', label: 'Silences' },
  { id: 'deliveries', label: 'Notifications' },
] as const

export function Main(): JSX.Element {
  const query = useQuery<AlertReport>('/monitor/alerts')
  const [chosen, setTab] = useParam('tab', 'alerts')
  const tab = TABS.find(({ id }) => id === chosen)?.id ?? 'alerts'
  const tabs = TABS.map(({ id, label }) => ({ id, label, count: query.data?.[id].length }))
  return (
    <Page title="Alerts">
      <Tabs label="Alerts" value={tab} onChange={setTab} tabs={tabs}>
        <Loaded query={query}>
          {(report) => (
            <div class="stack">
              <Unanswered nodes={report.unreached?.map(({ name }) => name)} />
              <Card key={tab} flush>
                {tableOf(report, tab)}
              </Card>
              {tab === 'rules' && (
                <p class="small muted">
                  To change the rules and who is notified, see <code>roost alerts --help</code>.
                </p>
              )}
            </div>
          )}
        </Loaded>
      </Tabs>
    </Page>
  )
}

function tableOf({ alerts, rules, silences, deliveries }: AlertReport, tab: (typeof TABS)[number]['id']): JSX.Element {
  switch (tab) {
    case 'alerts':
      return (
        <Table
          stacks
          label="Alerts"
          rows={alerts}
          columns={ALERT_COLUMNS}
          rowKey={keyOf}
          empty={<Empty icon="check" title="No alerts in the last day" />}
        />
      )
    case 'rules':
      return (
        <Table
          stacks
          label="Rules"
          rows={rules}
          columns={RULE_COLUMNS}
          rowKey={({ id }) => id}
          empty={<Empty icon="bell" title="No rules" />}
        />
      )
    case 'silences':
      return (
        <Table
          stacks
          label="Silences"
          rows={silences}
          columns={SILENCE_COLUMNS}
          rowKey={keyOf}
          empty={<Empty icon="bell" title="Nothing is silenced" />}
        />
      )
    case 'deliveries':
      return (
        <Table
          stacks
          label="Notifications"
          rows={deliveries}
          columns={DELIVERY_COLUMNS}
          rowKey={({ id, to }) => `${id} ${to}`}
          empty={
            <Empty
              icon="bell"
              title="No notifications in the last two days"
              command="roost alerts notify --mail ADDRESS"
            >
              To be notified, name a mail address, a webhook or a command.
            </Empty>
          }
        />
      )
  }
}

function keyOf({ ruleId, subjectId }: Pick<AlertReport['silences'][number], 'ruleId' | 'subjectId'>): string {
  return `${ruleId} ${subjectId}`
}
