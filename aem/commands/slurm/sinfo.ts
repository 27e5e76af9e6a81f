import { expandHostList } from '../../protocol/index.ts'
import { CLUSTER_NAME, optionsIn, usageError } from '../../slurm/index.ts'
import { listPartitions, NODE_STATES, type Partition, type SlurmNode } from './nodes.ts'
import { formatOf, printFormatted, type Fields, type Read } from './percent-format.ts'
import { listOf, type Tool } from './tool.ts'
import { shortDuration } from './text.ts'

/** A partition with only those nodes that share a line. */
type Group = Partition

export const sinfo: Tool = {
  program: 'sinfo',
  options: optionsIn(
    'all/a exact/e format/o= Format/O= local long/l Node/N nodes/n= noheader/h partition/p= states/t= summarize/s',
  ),
  async run(context, args) {
    const { options } = args
    const format = formatOf(args, FIELDS, defaultFormat(options))
    const names = options.has('nodes') ? expandHostList(options.get('nodes') ?? '') : undefined
    const states = listOf(args, 'states')?.flatMap(statesNamed)
    const isSelected = ({ name, state }: SlurmNode): boolean =>
      (names?.includes(name) ?? true) && (states?.includes(state) ?? true)
    const partitions = await listPartitions(context, listOf(args, 'partition'))
    // Nodes share a line unless they differ in one of these fields. Sizes are otherwise shown as a minimum, as in `8+`.
    const separating = Array.from(options.has('exact') ? 'fGnTtcdemO' : 'fGnTt', (letter) => FIELDS[letter])
    const readers = format.flatMap((part) =>
      typeof part !== 'string' && separating.includes(part.field) ? [part.field[2]] : [],
    )
    // Without a column that tells partitions apart, each node counts once.
    const isByPartition = format.some(
      (part) => typeof part !== 'string' && Array.from('PRLlp', (letter) => FIELDS[letter]).includes(part.field),
    )
    const shown = isByPartition
      ? partitions
      : [{ name: CLUSTER_NAME, nodes: [...new Set(partitions.flatMap(({ nodes }) => nodes))] }]
    const lines = shown.flatMap((partition) => {
      const groups = Map.groupBy(partition.nodes.filter(isSelected), (node) =>
        options.has('Node') ? node : JSON.stringify(readers.map((read) => read({ ...partition, nodes: [node] }))),
      )
      return (groups.size > 0 || options.has('Node') ? [...groups.values()] : [[]]).map((nodes) => ({
        ...partition,
        nodes,
      }))
    })
    await printFormatted(context, args, format, lines)
  },
}

function defaultFormat(options: ReadonlyMap<string, string>): string {
  if (options.has('summarize')) return '%#P %.5a %.10l %.16F %N'
  if (options.has('Node')) return options.has('long') ? '%#N  %.6D %.9P %.11T %4c %.6m %.8d %.8f' : '%#N  %.6D %.9P %6t'
  if (options.has('long')) return '%#P %.5a %.10l %.6D %.11T %N'
  return process.env['SINFO_FORMAT'] || '%#P %.5a %.10l %.6D %.6t %N'
}

function statesNamed(name: string): string[] {
  const states = Object.entries(NODE_STATES).filter((spellings) => [...spellings, 'all'].includes(name.toLowerCase()))
  if (states.length > 0) return states.map(([state]) => state)
  throw usageError(`unknown node state ${name}; use ${Object.keys(NODE_STATES).join(', ')}`)
}

const FIELDS: Fields<Group> = {
  A: ['NodeAI', 'NODES(A/I)', ({ nodes }) => nodeCounts(nodes).slice(0, 2).join('/')],
  a: ['Available', 'AVAIL', () => 'up'],
  C: ['CPUsState', 'CPUS(A/I/O/T)', cpuCounts],
  c: ['CPUs', 'CPUS', least('cpus')],
  D: ['Nodes', 'NODES', ({ nodes }) => nodes.length],
  d: ['Disk', 'TMP_DISK', least('diskMib')],
  e: ['FreeMem', 'FREE_MEM', least('freeMemoryMib')],
  F: ['NodeAIOT', 'NODES(A/I/O/T)', ({ nodes }) => nodeCounts(nodes).join('/')],
  f: ['Features', 'AVAIL_FEATURES', ({ nodes }) => nodes[0]?.features],
  G: ['Gres', 'GRES', ({ nodes }) => nodes[0]?.gres],
  L: ['DefaultTime', 'DEFAULTTIME', ({ defaultTimeMs }) => (defaultTimeMs ? shortDuration(defaultTimeMs) : 'n/a')],
  l: ['Time', 'TIMELIMIT', ({ maxTimeMs }) => (maxTimeMs ? shortDuration(maxTimeMs) : 'infinite')],
  m: ['Memory', 'MEMORY', least('memoryMib')],
  N: ['NodeList', 'NODELIST', ({ nodes }) => nodes.map(({ name }) => name).join(',')],
  n: ['NodeHost', 'HOSTNAMES', ({ nodes }) => nodes[0]?.name],
  O: ['CPUsLoad', 'CPU_LOAD', least('load')],
  P: ['Partition', 'PARTITION', ({ name }) => (name === CLUSTER_NAME ? `${name}*` : name)],
  p: ['PriorityTier', 'PRIO_TIER', ({ priority = 1 }) => priority],
  R: ['PartitionName', 'PARTITION', ({ name }) => name],
  T: ['StateLong', 'STATE', ({ nodes }) => nodes[0]?.state ?? 'n/a'],
  t: ['StateCompact', 'STATE', ({ nodes: [node] }) => (node ? NODE_STATES[node.state] : 'n/a')],
}

function least(name: 'cpus' | 'diskMib' | 'freeMemoryMib' | 'memoryMib' | 'load'): Read<Group> {
  return ({ nodes }) => {
    const values = new Set(nodes.map((node) => node[name]))
    return values.size === 0 ? 0 : `${Math.min(...values)}${values.size > 1 ? '+' : ''}`
  }
}

/** Counts allocated, idle, other and all nodes. */
function nodeCounts(nodes: readonly SlurmNode[]): number[] {
  const allocated = nodes.filter(({ allocatedCpus }) => allocatedCpus > 0).length
  const idle = nodes.filter(({ state }) => state === 'idle').length
  return [allocated, idle, nodes.length - allocated - idle, nodes.length]
}

function cpuCounts({ nodes }: Group): string {
  const sum = (count: (node: SlurmNode) => number): number => nodes.reduce((total, node) => total + count(node), 0)
  const [all, allocated] = [sum(({ cpus }) => cpus), sum(({ allocatedCpus }) => allocatedCpus)]
  const idle = sum(({ state, cpus, allocatedCpus }) =>
    state === 'idle' || state === 'mixed' ? cpus - allocatedCpus : 0,
  )
  return [allocated, idle, all - allocated - idle, all].join('/')
}
