import type { Host, Table } from '../../../../overlay/contract/index.ts'
import { attributeOf, isAway, RoostError, tableColumns } from '../../../../overlay/index.ts'
import { gridNodes } from '../../shared/index.ts'

const MEASURE_MS = 5_000

/** A column has the value of the attribute whose name is the same without underscores, unless `rows` sets it. */
const COLUMNS = tableColumns({
  name: ['TEXT', 'Name, which need not be unique'],
  id: ['TEXT', 'Node id'],
  owner: ['TEXT', 'Member who owns the machine, or who invited it'],
  site: ['TEXT', 'The label `Site`'],
  zone: ['TEXT', 'The label `Zone`'],
  country: ['TEXT', 'The label `Country`'],
  os: ['TEXT', 'Operating system'],
  arch: ['TEXT', 'CPU architecture'],
  cpu_model: ['TEXT', 'CPU model'],
  cores: ['INTEGER', 'Logical CPUs'],
  free_cores: ['INTEGER', 'Cores that a new job could get'],
  load: ['REAL', 'Load average'],
  memory: ['INTEGER', 'Total memory'],
  free_memory: ['INTEGER', 'Memory that a new job could get'],
  disk: ['INTEGER', "Size of the data directory's disk"],
  free_disk: ['INTEGER', 'Free space on it'],
  gpus: ['INTEGER', 'GPUs'],
  free_gpus: ['INTEGER', 'Unused GPUs'],
  gpu_model: ['TEXT', 'GPU model'],
  running_jobs: ['INTEGER', 'The attribute `RunningJobs`'],
  queued_jobs: ['INTEGER', 'The attribute `QueuedJobs`'],
  maintenance: ['TEXT', 'Why the node accepts no work, or NULL'],
  attributes: ['TEXT', "All attributes, labels and sensors as JSON: `attributes ->> 'rack'`"],
})

export function nodesTable(host: Host): Table {
  return {
    name: 'nodes',
    description: 'The nodes that answer, as measured now',
    columns: COLUMNS,
    async *rows() {
      const { self, nodes, trust } = host
      const { candidates } = await nodes.find(
        { where: 'true', count: 1 },
        { among: new Set([self]), timeoutMs: MEASURE_MS },
      )
      if (!candidates[0]) throw new RoostError('BUSY', 'it could not measure itself')
      const { id, name, attributes } = candidates[0]
      const values = COLUMNS.map((column) => [column.name, attributeOf(attributes, column.name.replaceAll('_', ''))])
      const owner = trust.members?.get(trust.members.sponsorOf(id) ?? '')?.name
      yield { ...Object.fromEntries(values), id, name, owner, attributes }
    },
  }
}

export function nodeStatesTable(host: Host): Table {
  return {
    name: 'node_states',
    description: "The grid's nodes, including those that are down",
    isGridWide: true,
    columns: tableColumns({
      name: ['TEXT', 'Node name'],
      id: ['TEXT', 'Node id'],
      state: ['TEXT', '`alive`, `suspect`, `dead`, `stopped` or `away`'],
    }),
    async *rows() {
      for (const node of await gridNodes(host))
        yield { name: node.name, id: node.id, state: isAway(node) ? 'away' : node.state.replace('left', 'stopped') }
    },
  }
}
