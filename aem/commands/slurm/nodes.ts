import type { CommandContext } from '../../../overlay/contract/index.ts'
import { evaluate, isTrue, parseExpression, scopeOf, type Attributes, type NamedQueue } from '../../../overlay/index.ts'
import { fetchNodes, requestJson, fetchQueues } from '../../client/index.ts'
import { CLUSTER_NAME } from '../../slurm/index.ts'

/** Slurm's node states and their abbreviations. */
export const NODE_STATES = { idle: 'idle', mixed: 'mix', allocated: 'alloc', drained: 'drain', down: 'down' } as const

export interface SlurmNode {
  readonly name: string
  readonly state: keyof typeof NODE_STATES
  readonly cpus: number
  readonly allocatedCpus: number
  readonly load: number
  readonly memoryMib: number
  readonly freeMemoryMib: number
  readonly diskMib: number
  readonly gres: string
  readonly features: string
  readonly attributes: Attributes
}

export type Partition = NamedQueue & { readonly nodes: readonly SlurmNode[] }

/**
 * Lists the default partition, which has all nodes, and then the named queues. In `names`, one that is not a queue
 * selects the default partition, as it does in sbatch.
 */
export async function listPartitions(context: CommandContext, names?: readonly string[]): Promise<Partition[]> {
  const [nodes, queues] = await Promise.all([listNodes(context), fetchQueues(context)])
  const wanted = names?.map((name) => (queues.some((queue) => queue.name === name) ? name : CLUSTER_NAME))
  const named = queues.map((queue) => {
    const where = parseExpression(queue.where ?? 'true')
    return {
      ...queue,
      nodes: nodes.filter(({ attributes }) =>
        isTrue(evaluate(where, { my: scopeOf(attributes), target: scopeOf(attributes) })),
      ),
    }
  })
  return [{ name: CLUSTER_NAME, nodes }, ...named].filter(({ name }) => wanted?.includes(name) ?? true)
}

/** Lists the nodes that offer to run jobs, and those that are down or take none, by name. */
async function listNodes(context: CommandContext): Promise<SlurmNode[]> {
  const [offers, known] = await Promise.all([
    requestJson<{ nodes: Attributes[] }>(context, '/offers'),
    fetchNodes(context),
  ])
  const offering = new Set(offers.nodes.map((attributes) => attributes['Name']))
  return [
    ...offers.nodes.map((attributes) => nodeOf(attributes)),
    ...known
      .filter(({ name, state }) => state !== 'left' && !offering.has(name))
      .map(({ name, state, attributes }) =>
        nodeOf({ ...attributes, Name: name }, state === 'alive' ? 'drained' : 'down'),
      ),
  ].toSorted((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }))
}

function nodeOf(attributes: Attributes, unavailable?: 'drained' | 'down'): SlurmNode {
  const number = (name: string): number => Number(attributes[`Job${name}`] ?? attributes[name]) || 0
  const mebibytes = (name: string): number => Math.floor(number(name) / 2 ** 20)
  const cpus = number('Cores')
  const allocatedCpus = unavailable || number('RunningJobs') === 0 ? 0 : Math.max(0, cpus - number('FreeCores'))
  return {
    name: String(attributes['Name']),
    state: unavailable ?? (allocatedCpus === 0 ? 'idle' : allocatedCpus < cpus ? 'mixed' : 'allocated'),
    cpus,
    allocatedCpus,
    load: Number(number('Load').toFixed(2)),
    memoryMib: mebibytes('Memory'),
    freeMemoryMib: mebibytes('FreeMemory'),
    diskMib: mebibytes('Disk'),
    gres: number('Gpus') > 0 ? `gpu:${number('Gpus')}` : '(null)',
    features: String(attributes['Features'] ?? '(null)'),
    attributes,
  }
}
