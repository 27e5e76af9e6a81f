import { usageError } from '../../../slurm/index.ts'

/** What a step asks for. Nodes are identified by their index in the job. */
export interface Demand {
  readonly tasksCount: number
  readonly nodesCount: number
  readonly candidates: readonly number[]
  readonly required: readonly number[]
  readonly perNode: number | undefined
  /** The cores of each task. Default: `jobCores` if the tasks then fit, and otherwise 1. */
  readonly cores: number | undefined
  readonly jobCores: number | undefined
  readonly gpusPerTask: number | undefined
  readonly gpusPerNode: number | undefined
  readonly gpusCount: number | undefined
  /** How many consecutive ranks a node gets before it is the next node's turn. */
  readonly planeSize: number
  readonly overcommits: boolean
  /** The step neither waits for other steps nor makes them wait. */
  readonly overlaps: boolean
}

export interface NodeResources {
  readonly cores: number
  readonly gpus: number
}

/** The part of a step that runs on one node. */
export interface Share {
  readonly node: number
  readonly ranks: readonly number[]
  readonly cores: number
  /** Positions among the unit's GPUs. Absent if the step asked for none, in which case it sees them all. */
  readonly gpus?: readonly number[]
}

/**
 * Assigns a step's tasks to nodes. Returns undefined if it must wait for the steps that hold `busy`, and throws `USAGE`
 * if it can never fit.
 */
export function layOut(demand: Demand, nodes: readonly NodeResources[], busy: readonly Share[]): Share[] | undefined {
  const choices = demand.cores === undefined ? [demand.jobCores ?? 1, 1] : [demand.cores]
  const cores = choices.find((choice) => fit(demand, choice, nodes, []))
  if (cores !== undefined) return fit(demand, cores, nodes, demand.overlaps ? [] : busy)
  const { tasksCount, nodesCount, perNode = Infinity } = demand
  const problem =
    tasksCount > perNode * nodesCount
      ? `--ntasks-per-node=${perNode} allows too few`
      : fit({ ...demand, overcommits: true }, 1, nodes, [])
        ? `more cores requested than the job has (${nodes[0]?.cores} per node); request more, or use --overcommit`
        : `more GPUs requested than the job has (${nodes[0]?.gpus} per node)`
  throw usageError(`cannot start the step (tasks: ${tasksCount}, nodes: ${nodesCount}): ${problem}`)
}

interface Offer {
  readonly node: number
  readonly freeCores: number
  readonly freeGpus: readonly number[]
  readonly tasksMax: number
}

function fit(
  demand: Demand,
  cores: number,
  nodes: readonly NodeResources[],
  busy: readonly Share[],
): Share[] | undefined {
  const { gpusPerTask, gpusCount, nodesCount, perNode = Infinity } = demand
  const gpusPerNode = demand.gpusPerNode ?? (gpusCount && Math.ceil(gpusCount / nodesCount))
  const offers = demand.candidates.map((node): Offer => {
    const shares = busy.filter((share) => share.node === node)
    const freeCores = (nodes[node]?.cores ?? 0) - sum(shares.map((share) => share.cores))
    const taken = new Set(shares.flatMap(({ gpus = [] }) => gpus))
    const freeGpus = Array.from({ length: nodes[node]?.gpus ?? 0 }, (_, at) => at).filter((at) => !taken.has(at))
    const byCores = demand.overcommits ? demand.tasksCount : freeCores / cores
    const byGpus = freeGpus.length < (gpusPerNode ?? 0) ? 0 : gpusPerTask ? freeGpus.length / gpusPerTask : Infinity
    return { node, freeCores, freeGpus, tasksMax: Math.floor(Math.min(perNode, byCores, byGpus)) }
  })
  const chosen = choose(demand, offers)
  if (!chosen) return undefined
  const counts = deal(
    demand.tasksCount,
    chosen.map(({ tasksMax }) => tasksMax),
    1,
  ).map(({ length }) => length)
  const dealt = deal(demand.tasksCount, counts, demand.planeSize)
  return chosen.map(({ node, freeCores, freeGpus }, position) => {
    const ranks = dealt[position] ?? []
    const gpus = gpusPerTask === undefined ? gpusPerNode : gpusPerTask * ranks.length
    const share = { node, ranks, cores: Math.min(freeCores, cores * ranks.length) }
    return gpus === undefined ? share : { ...share, gpus: freeGpus.slice(0, gpus) }
  })
}

/** Picks the required nodes and then those with the most room. Returns undefined if the tasks do not fit on them. */
function choose({ required, nodesCount, tasksCount }: Demand, offers: readonly Offer[]): Offer[] | undefined {
  const isRequired = ({ node }: Offer): number => Number(required.includes(node))
  const chosen = offers
    .toSorted((one, other) => isRequired(other) - isRequired(one) || other.tasksMax - one.tasksMax)
    .slice(0, nodesCount)
  const limits = chosen.map(({ tasksMax }) => tasksMax)
  const fits = sum(limits) >= tasksCount && !limits.includes(0)
  return fits ? chosen.toSorted((one, other) => one.node - other.node) : undefined
}

/** Deals ranks to the nodes in turn, `atOnce` at a time, up to each node's limit. */
function deal(count: number, limits: readonly number[], atOnce: number): number[][] {
  const hands = limits.map((limit) => ({ limit, ranks: [] as number[] }))
  for (let rank = 0; rank < count;)
    for (const { limit, ranks } of hands)
      for (let left = Math.min(atOnce, limit - ranks.length, count - rank); left > 0; left--) ranks.push(rank++)
  return hands.map(({ ranks }) => ranks)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
