import { isAway, type NodeInfo } from '../discovery/index.ts'
import { Semaphore, type PeerId } from '../env/index.ts'
import { asRoostError, RoostError } from '../error/index.ts'

/** The number of requests in flight for one question. More finish sooner, but need more connections and memory. */
export const FAN_OUT_DEFAULT = 64
const REASON_CHARS_MAX = 500

/** A node to ask. Without a state, it is assumed to be up. */
export type AskedNode = Pick<NodeInfo, 'id'> & Partial<Pick<NodeInfo, 'name' | 'state' | 'attributes' | 'protocol'>>

/** A node whose part of a result is missing. */
export interface UnreachedNode {
  readonly node: PeerId
  readonly name: string
  /** The error code. Absent if the node is away or has shut down cleanly. */
  readonly code?: string | undefined
  readonly reason: string
}

export interface Answers<Value, Node = NodeInfo> {
  readonly answers: { readonly node: Node; readonly value: Value }[]
  readonly unreached: UnreachedNode[]
}

/**
 * Calls `ask` for each node that is not known to be down, `limit` at a time. Every node appears exactly once in the
 * result, in the given order. `ask` must have its own timeout. Never rejects.
 */
export async function fanOut<Value, Node extends AskedNode>(
  nodes: readonly Node[],
  ask: (node: Node) => Promise<Value>,
  limit = FAN_OUT_DEFAULT,
): Promise<Answers<Value, Node>> {
  const permits = new Semaphore(limit)
  const visit = async (node: Node): Promise<{ node: Node; value: Value } | UnreachedNode> => {
    try {
      if (node.state === 'dead' || node.state === 'left') throw new RoostError('PEER_UNREACHABLE', 'it is down')
      return { node, value: await permits.run(() => ask(node)) }
    } catch (thrown) {
      return unreachedNode(node, thrown)
    }
  }
  const outcomes = await Promise.all(nodes.map(visit))
  return {
    answers: outcomes.filter((outcome) => 'value' in outcome),
    unreached: outcomes.filter((outcome) => 'reason' in outcome),
  }
}

/** Describes a node whose request failed with `thrown`. */
export function unreachedNode(
  { id, name, state = 'alive', attributes = {}, protocol }: AskedNode,
  thrown: unknown,
): UnreachedNode {
  const named = { node: id, name: name || id }
  if (protocol !== undefined) return { ...named, reason: 'it has another version of roost' }
  if (isAway({ state, attributes })) return { ...named, reason: 'it is away' }
  if (state === 'left') return { ...named, reason: 'it has shut down' }
  if (thrown instanceof Error && thrown.name === 'ZodError')
    return { ...named, code: 'MESSAGE_MALFORMED', reason: 'its answer is malformed' }
  const { code, message } = asRoostError(thrown)
  if (code === 'ROUTE_NOT_FOUND') return { ...named, code, reason: 'the plugin does not run there' }
  return { ...named, code, reason: message.split(id).join(named.name).slice(0, REASON_CHARS_MAX) }
}
