import { boundedJson, boundedText } from '../../../lib/http/index.ts'
import type { Host, NodeInfo } from '../../../overlay/contract/index.ts'
import { knownAttribute, RoostError } from '../../../overlay/index.ts'
import { askNodes, gridNodes } from '../shared/index.ts'
import { Exposition, type Family, type Labels } from './exposition.ts'
import { daemonReadings, readingOf } from './families.ts'
import { samplesSchema } from './schemas.ts'

/** A node's time to answer, and the limit for all of them. Prometheus gives up after 10 s by default. */
const NODE_MS_MAX = 5_000
const SCRAPE_MS_MAX = 8_000
const SAMPLES_BYTES_MAX = 8 * 1024 * 1024
const DAEMON_BYTES_MAX = 1024 * 1024
/** The most unit series in a scrape. Beyond it, nodes that answer later report only their own metrics. */
const UNIT_SERIES_COUNT_MAX = 200_000
/** The most custom labels of a node that `roost_node_info` carries. */
const LABELS_COUNT_MAX = 32
const INFO_ATTRIBUTES: readonly string[] = ['Site', 'Zone', 'Os', 'Arch']

const UP: Family = { name: 'roost_node_up', help: '1 if the node answered this scrape, otherwise 0.' }
const STATE: Family = { name: 'roost_node_state', help: '1 for the state that failure detection has given the node.' }
const INFO: Family = { name: 'roost_node_info', help: "Always 1. The labels are the node's attributes." }
const SAMPLED: Family = { name: 'roost_node_sampled', help: '1 if the node sent its resource metrics, otherwise 0.' }

type ScrapeHost = Pick<Host, 'self' | 'peerFetch' | 'nodes' | 'grid' | 'trust' | 'gateway'>

/** Asks every node for its daemon's metrics and its latest samples, and returns them as Prometheus text. */
export async function scrapeGrid(host: ScrapeHost): Promise<string> {
  if (host.trust.isNodeRemoved?.(host.self))
    throw new RoostError('CREDENTIAL_REVOKED', 'this node has been removed from the grid')
  // An offline client must fail the scrape, not report that every node is down.
  await host.gateway?.()
  const signal = AbortSignal.timeout(SCRAPE_MS_MAX)
  const nodes = await gridNodes(host)
  const question = { nodes, timeoutMs: NODE_MS_MAX, signal }
  let unitSeriesCount = 0
  const [daemons, histories] = await Promise.all([
    // A node without the monitor plugin has this route too.
    askNodes(host, {
      ...question,
      path: '/metrics',
      read: async (response) => daemonReadings(await boundedText(response, DAEMON_BYTES_MAX)),
    }),
    askNodes(host, {
      ...question,
      path: '/monitor/prometheus/samples',
      async read(response) {
        const { samples } = samplesSchema.parse(await boundedJson(response, SAMPLES_BYTES_MAX))
        return samples.filter(({ unitId }) => unitId === undefined || unitSeriesCount++ < UNIT_SERIES_COUNT_MAX)
      },
    }),
  ])
  const answered = new Set([...daemons.answers, ...histories.answers].map(({ node }) => node.id))
  const sampled = new Set(histories.answers.flatMap(({ node, value }) => (value.length > 0 ? node.id : [])))
  const exposition = new Exposition()
  for (const node of nodes) {
    exposition.add(UP, labelsOf(node), Number(answered.has(node.id)))
    exposition.add(SAMPLED, labelsOf(node), Number(sampled.has(node.id)))
    exposition.add(STATE, { ...labelsOf(node), state: node.state }, 1)
    exposition.add(INFO, { ...labelsOf(node), ...attributeLabels(node) }, 1)
  }
  for (const { node, value: samples } of histories.answers)
    for (const sample of samples) {
      const reading = readingOf(sample)
      const { jobId, unitId, owner } = sample
      // Prometheus reserves the label `job`.
      const unit = unitId && {
        job_id: jobId,
        unit: unitId,
        owner: owner && (host.trust.members?.get(owner)?.name ?? owner),
      }
      if (reading) exposition.add(reading.family, { ...labelsOf(node), ...unit, ...reading.labels }, reading.value)
    }
  for (const { node, value: readings } of daemons.answers)
    for (const { family, value } of readings) exposition.add(family, labelsOf(node), value)
  return exposition.toString()
}

/** Names are not unique, so every series has the node's id too. */
function labelsOf({ id, name }: NodeInfo): Labels {
  return { node: name || id, node_id: id }
}

function attributeLabels({ attributes }: NodeInfo): Labels {
  const entries = Object.entries(attributes).map(([name, value]) => [name, String(value)] as const)
  const custom = entries.filter(([name]) => !knownAttribute(name)).slice(0, LABELS_COUNT_MAX)
  return Object.fromEntries(
    [
      ...entries.filter(([name]) => INFO_ATTRIBUTES.includes(knownAttribute(name)?.name ?? '')),
      ...custom.map(([name, value]) => [`label_${name}`, value] as const),
    ].map(([name, value]) => [name.toLowerCase().replace(/\W/g, '_'), value]),
  )
}
