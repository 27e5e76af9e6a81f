import type { CommandContext } from '../../overlay/contract/index.ts'
import { listText, loadMemberNames, type MemberNames, type Attributes } from '../../overlay/index.ts'
import { shortId } from './format.ts'
import { describePause } from '../protocol/index.ts'
import type { Job } from '../service/index.ts'

const NAMED_COUNT_MAX = 3
/** How long a name may hold up a job's output. */
const NAME_WITHIN_MS = 5_000

interface NamedNode {
  readonly id: string
  readonly name: string
  readonly state: 'alive' | 'suspect' | 'dead' | 'left'
  readonly attributes: Attributes
}

/** Returns the text by which a node is shown. */
type NodeNamer = (id: string) => string

/** Finds a node by name, id or id prefix. */
export async function fetchNode(context: CommandContext, name: string): Promise<NamedNode> {
  return (await (await context.fetch(`http://roost/nodes/${encodeURIComponent(name)}`)).json()) as NamedNode
}

/** Names a few nodes, as in `lab-1, lab-2, lab-3 and 5 more`. Uses the short id for a node whose name is unavailable. */
export async function nodesText(context: CommandContext, ids: readonly string[]): Promise<string> {
  const distinct = [...new Set(ids)]
  const nameOf = async (id: string): Promise<string> => {
    const signal = AbortSignal.timeout(NAME_WITHIN_MS)
    return ((await (await context.fetch(`http://roost/nodes/${id}`, { signal })).json()) as NamedNode).name
  }
  const names = await Promise.all(distinct.slice(0, NAMED_COUNT_MAX).map((id) => nameOf(id).catch(() => shortId(id))))
  return listText(distinct.length > names.length ? [...names, `${distinct.length - names.length} more`] : names)
}

/** Fetches node names for text output. A node whose name is unavailable or not unique is shown by its short id. */
export async function loadNodeNamer(context: CommandContext): Promise<NodeNamer> {
  if (context.output.json) return shortId
  try {
    const nodes = await fetchNodes(context)
    const byName = Map.groupBy(nodes, ({ name }) => name)
    const names = new Map(nodes.filter(({ name }) => byName.get(name)!.length === 1).map(({ id, name }) => [id, name]))
    return (id) => names.get(id) || shortId(id)
  } catch {
    return shortId
  }
}

/** Explains that a running job is suspended for the owner of one of its machines, if it is. */
export async function fetchPause(context: CommandContext, job: Job): Promise<string | undefined> {
  if (!job.units.some(({ state }) => state === 'running')) return undefined
  const nodes = await fetchNodes(context).catch(() => [])
  return describePause(job, (id) => nodes.find((node) => node.id === id))
}

export async function fetchNodes(context: CommandContext): Promise<readonly NamedNode[]> {
  return ((await (await context.fetch('http://roost/nodes')).json()) as { nodes: readonly NamedNode[] }).nodes
}

export interface Names {
  readonly node: NodeNamer
  readonly members: MemberNames
}

/** Fetches the names of nodes and members for text output. */
export async function loadNames(context: CommandContext): Promise<Names> {
  const [node, members] = await Promise.all([loadNodeNamer(context), loadMemberNames(context)])
  return { node, members }
}
