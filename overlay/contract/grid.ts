import type { Answers, AskedNode, Census } from '../census/index.ts'
import type { NodeInfo } from './nodes.ts'

export type { Answers, AskedNode, Census, UnreachedNode } from '../census/index.ts'

/** Reaches the nodes of all cells. Its cost grows with the grid, so use it for requests, not for periodic work. */
export interface WholeGrid {
  /** The number of requests that one question may have in flight. */
  readonly fanOut: number
  /** Lists all nodes. It costs a few requests per cell, and none in a grid of one cell. */
  census(): Promise<Census>
  /** Returns the nodes of the home cell and of the last census, without a request. */
  known(): readonly NodeInfo[]
  /** Finds a node by name, id, or a prefix or suffix of its id. Throws `NODE_NOT_FOUND` or `ID_AMBIGUOUS`. */
  resolve(nameOrId: string): Promise<NodeInfo>
  /**
   * Calls `request` for each node that is not known to be down, `fanOut` at a time. Every node appears exactly once in
   * the result, as an answer or as unreached. The signal aborts if the request fails or is late. Never rejects.
   */
  ask<Value, Node extends AskedNode>(
    nodes: readonly Node[],
    request: (node: Node, signal: AbortSignal) => Promise<Value>,
    limits?: AskLimits,
  ): Promise<Answers<Value, Node>>
}

export interface AskLimits {
  /** Each node's time to answer, from when it is asked. Default: 3 s. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}
