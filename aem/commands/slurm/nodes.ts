import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Attributes } from '../../../overlay/index.ts'
import { fetchNodes, requestJson } from '../../client/index.ts'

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
}

/** Lists the nodes that offer to run jobs, and those that are down or take none, by name. */
export async function listNodes(context: CommandContext): Promise<SlurmNode[]> {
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
  }
}
