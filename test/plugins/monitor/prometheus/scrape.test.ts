import { expect, test, vi } from 'vitest'
import { oneCellGrid } from '../../../support/whole-grid.ts'
import { scrapeGrid } from '../../../../plugins/monitor/prometheus/scrape.ts'
import { MetricsRegistry } from '../../../../node/api/metrics.ts'
import type { NodeInfo } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'

type Peer = Partial<NodeInfo> & { readonly metrics?: string; readonly samples?: unknown; readonly isSilent?: boolean }

/** Scrapes nodes with these answers, and returns the lines that match. */
async function scrape(peers: Readonly<Record<string, Peer>>, wanted: RegExp): Promise<string[]> {
  const nodes = Object.entries(peers).map(([id, peer]): NodeInfo => ({
    id,
    name: id,
    state: 'alive',
    sinceMs: 0,
    attributes: {},
    addresses: [],
    sequence: 1,
    ...peer,
  }))
  const text = await scrapeGrid({
    self: 'a',
    nodes: { list: () => nodes } as never,
    trust: { isNodeRemoved: (id: string) => id === 'revoked' } as never,
    grid: oneCellGrid(() => nodes),
    peerFetch: (id) => async (url) => {
      const { metrics = '', samples, isSilent } = peers[id]!
      if (isSilent) return new Promise(() => {})
      if (String(url).endsWith('/metrics')) return new Response(metrics)
      const error = new RoostError('ROUTE_NOT_FOUND', 'no such route')
      return samples ? Response.json({ samples }) : Response.json({ error }, { status: 404 })
    },
  })
  return text.split('\n').filter((line) => wanted.test(line))
}

test('tells silent and dead nodes from those that have no samples', async ({ onTestFinished }) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const lines = scrape(
    {
      a: { samples: [{ name: 'load', value: 1 }] },
      released: {},
      malformed: { samples: [{ name: 'load', value: '1\nother 2' }] },
      silent: { isSilent: true },
      dead: { state: 'dead' },
      revoked: { state: 'dead' },
    },
    /^roost_node_(up|sampled)/,
  )
  do await new Promise(setImmediate)
  while (vi.getTimerCount() > 2)
  await vi.runAllTimersAsync()
  expect((await lines).map((line) => line.replace(/roost_node_|node=|,.*}|"/g, '').replace('{', ' '))).toEqual([
    ...['up a 1', 'up dead 0', 'up malformed 1', 'up released 1', 'up silent 0'],
    ...['sampled a 1', 'sampled dead 0', 'sampled malformed 0', 'sampled released 0', 'sampled silent 0'],
  ])
})

test('turns GPUs, sensors and units into labels, and keeps namesakes apart', async () => {
  const samples = [
    { name: 'gpu.1.utilization', value: 50 },
    { name: 'sensor.Room.Heat', value: -3 },
    { name: 'sensor.Room.Heat', value: -4 },
    { name: 'custom.a"} 1\n\\', value: 1e21, jobId: 'j', unitId: 'j.1.0', owner: 'm' },
    { name: 'constructor', value: 1 },
  ]
  const attributes = { site: 'lyon', 'Rack.Row': 4, Cores: 8 }
  expect(await scrape({ a: { samples, attributes }, b: { name: 'a' } }, /^roost_(?!node_(up|sampled|state))/)).toEqual([
    'roost_node_info{node="a",node_id="a",site="lyon",label_rack_row="4"} 1',
    'roost_node_info{node="a",node_id="b"} 1',
    'roost_node_gpu_utilization_ratio{node="a",node_id="a",gpu="1"} 0.5',
    'roost_node_sensor{node="a",node_id="a",name="Room.Heat"} -4',
    String.raw`roost_unit_custom{node="a",node_id="a",job_id="j",unit="j.1.0",owner="m",name="a\"} 1 \\"} 1e+21`,
  ])
})

test("passes on a daemon's metrics under their own names, unless they pose as the exporter's", async () => {
  const registry = new MetricsRegistry()
  const { metrics } = registry.section('toy')
  metrics.gauge('items_count', 'Items', () => 3)
  metrics.gauge('broken', 'Not a number', () => NaN)
  metrics.counter('calls_total', 'Calls').add(2)
  registry.section('node').metrics.gauge('up', 'Forged', () => 7)
  expect(
    await scrape({ a: { metrics: (await registry.render()).text } }, /^(# TYPE )?roost_(toy|node_up|nodejs)/),
  ).toEqual([
    '# TYPE roost_node_up gauge',
    'roost_node_up{node="a",node_id="a"} 1',
    '# TYPE roost_toy_items_count untyped',
    'roost_toy_items_count{node="a",node_id="a"} 3',
    '# TYPE roost_toy_calls_total counter',
    'roost_toy_calls_total{node="a",node_id="a"} 2',
  ])
})
