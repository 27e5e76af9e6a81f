import type { CommandContext } from '../../overlay/contract/index.ts'
import type { NodeInfo } from '../../overlay/index.ts'
import { shortId } from './format.ts'

export type KnownNode = Pick<NodeInfo, 'id' | 'name' | 'state'>

/** Returns a node's name, or its short id if the daemon does not know the node. */
export type NodeNamer = (id: string) => string

export async function listNodes({ fetch }: CommandContext): Promise<readonly KnownNode[]> {
  return ((await (await fetch('http://roost/nodes')).json()) as { nodes: KnownNode[] }).nodes
}

/** Fetches node names for display. JSON output uses ids, so it needs no request. */
export async function loadNodeNames(context: CommandContext): Promise<NodeNamer> {
  const nodes = context.output.json ? [] : await listNodes(context)
  const names = new Map(nodes.map(({ id, name }) => [id, name]))
  return (id) => names.get(id) ?? shortId(id)
}
