import { boundedJson } from '../../../lib/http/index.ts'
import type { NodeInfo, UnreachedNode } from '../../../overlay/contract/index.ts'
import { askNodes, type Reach } from '../shared/index.ts'
import { CHANNELS_ATTRIBUTE } from './protocol/index.ts'
import { byUrgency } from './report.ts'
import { reportSchema, type AlertReport } from './schemas.ts'

export const REPLY_BYTES_MAX = 16 * 1_048_576
/** The number of a cell's members that are tried in turn. All have the same ledger. */
const TRIED_COUNT_MAX = 3

type Cell = readonly NodeInfo[]

/** Adds the alerts and notifications of the other cells to this node's report, and names the machines left out. */
export async function withOtherCells(host: Reach, own: AlertReport, viewer: string | undefined): Promise<AlertReport> {
  const { otherCells, unreached: unconfirmed } = await host.grid.census()
  const reports = await fetchReports(host, otherCells, viewer)
  const reason = 'no node of its cell reported alerts'
  const unreached: UnreachedNode[] = otherCells
    .flatMap((cell) => (reports.has(cell) ? [] : cell))
    .map(({ id, name }) => ({ node: id, name, code: 'PEER_UNREACHABLE', reason }))
  unreached.push(...unconfirmed)
  reports.set(host.nodes.list(), own)
  // After a split, both halves still hold an alert, but only the one that watches the machine resolves it.
  const watchers = new Map([...reports].flatMap(([cell, report]) => cell.map(({ id }) => [id, report] as const)))
  const alerts = [...reports.values()]
    .flatMap((report) => report.alerts.filter(({ subjectId }) => (watchers.get(subjectId) ?? report) === report))
    .sort((one, other) => one.sinceMs - other.sinceMs)
  const newest = new Map(alerts.map((alert) => [`${alert.ruleId} ${alert.subjectId}`, alert]))
  const deliveries: AlertReport['deliveries'] = []
  for (const report of [...reports.values()].reverse()) {
    const listed = new Set(deliveries.map(({ id }) => id))
    deliveries.push(...report.deliveries.filter(({ id }) => !listed.has(id)))
  }
  return {
    ...own,
    alerts: [...newest.values()].sort(byUrgency),
    deliveries: deliveries.sort((one, other) => other.atMs - one.atMs),
    ...(unreached.length > 0 && { unreached }),
  }
}

async function fetchReports(host: Reach, cells: readonly Cell[], viewer = ''): Promise<Map<Cell, AlertReport>> {
  const reports = new Map<Cell, AlertReport>()
  const isAble = ({ state, attributes }: NodeInfo): boolean => state === 'alive' && CHANNELS_ATTRIBUTE in attributes
  for (let attempt = 0; attempt < TRIED_COUNT_MAX; attempt++) {
    const open = cells.filter((cell) => !reports.has(cell))
    const { answers } = await askNodes(host, {
      nodes: open.flatMap((cell) => cell.filter(isAble)[attempt] ?? []),
      path: `/monitor/alerts?member=${viewer}`,
      read: async (response) => reportSchema.parse(await boundedJson(response, REPLY_BYTES_MAX)),
    })
    for (const cell of open) {
      const answer = answers.find(({ node }) => cell.includes(node))
      if (answer) reports.set(cell, answer.value)
    }
  }
  return reports
}
