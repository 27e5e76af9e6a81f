import { boundedJson } from '../../../lib/http/index.ts'
import type { Host, NodeInfo } from '../../../overlay/contract/index.ts'
import { asRoostError, isAway, errorFromRecord, RoostError, Semaphore } from '../../../overlay/index.ts'
import type { UnreachedNode } from './openapi.ts'

const TIMEOUT_MS = 3_000
/** The number of requests in flight for one question. The other nodes wait for their turn. */
const CONCURRENT_COUNT_MAX = 64
const ERROR_BYTES_MAX = 65_536
const REASON_CHARS_MAX = 500

export type Reach = Pick<Host, 'self' | 'peerFetch'> & { readonly nodes: Pick<Host['nodes'], 'list'> }

export interface Question<Value> {
  /** The route with its query string, such as `/monitor/metrics/local?name=cpu`. */
  readonly path: string | ((node: NodeInfo) => string)
  readonly init?: RequestInit | undefined
  /** Each node's time to answer, until `read` returns. Default: 3 s. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** Default: all known nodes. */
  readonly nodes?: readonly NodeInfo[] | undefined
  /** Reads a successful response. It is untrusted, so bound and validate it. */
  read(response: Response, node: NodeInfo): Promise<Value>
  /** Answers for this node without a request. */
  local?(): Value | Promise<Value>
}

export interface Answers<Value> {
  readonly answers: { readonly node: NodeInfo; readonly value: Value }[]
  readonly unreached: UnreachedNode[]
}

/**
 * Sends a request to many nodes. Each appears exactly once in the result, as an answer or as unreached. Nodes that are
 * known to be down are not asked. Never rejects.
 */
export async function askNodes<Value>(host: Reach, question: Question<Value>): Promise<Answers<Value>> {
  const nodes = question.nodes ?? host.nodes.list()
  const permits = new Semaphore(CONCURRENT_COUNT_MAX)
  const outcomes = await Promise.all(
    nodes.map((node) =>
      permits
        .run(() => askInTime(host, node, question))
        .then(
          (value) => ({ node, value }),
          (thrown: unknown) => unreachedNode(node, thrown),
        ),
    ),
  )
  return {
    answers: outcomes.filter((outcome) => 'value' in outcome),
    unreached: outcomes.filter((outcome) => 'reason' in outcome),
  }
}

/** Sends a request to one node. Throws the remote error if the response is not successful. */
export async function askNode(
  host: Pick<Reach, 'peerFetch'>,
  node: Pick<NodeInfo, 'id' | 'name'>,
  path: string,
  init: RequestInit = {},
): Promise<Response> {
  const response = await host
    .peerFetch(node.id)(`http://peer${path}`, init)
    .catch((cause: unknown) => {
      if (cause instanceof RoostError) throw cause
      throw new RoostError('PEER_UNREACHABLE', `node ${node.name || node.id} cannot be reached`, { cause })
    })
  if (response.ok) return response
  const body = (await boundedJson(response, ERROR_BYTES_MAX).catch(() => null)) as { error?: unknown } | null
  throw errorFromRecord(body?.error)
}

/** Describes a node whose request failed with `thrown`. */
export function unreachedNode({ id, name, state, attributes }: NodeInfo, thrown: unknown): UnreachedNode {
  const named = { node: id, name: name || id }
  if (isAway({ state, attributes })) return { ...named, reason: 'it is away' }
  if (state === 'left') return { ...named, reason: 'it has shut down' }
  if (thrown instanceof Error && thrown.name === 'ZodError')
    return { ...named, code: 'MESSAGE_MALFORMED', reason: 'its answer is malformed' }
  const { code, message } = asRoostError(thrown)
  if (code === 'ROUTE_NOT_FOUND')
    return { ...named, code, reason: 'it runs an older version of roost, or the plugin is disabled' }
  return { ...named, code, reason: message.split(id).join(named.name).slice(0, REASON_CHARS_MAX) }
}

async function askInTime<Value>(host: Reach, node: NodeInfo, question: Question<Value>): Promise<Value> {
  if (node.state === 'dead' || node.state === 'left') throw new RoostError('PEER_UNREACHABLE', 'it is down')
  if (node.id === host.self && question.local) return question.local()
  const failed = new AbortController()
  const signal = question.signal ? AbortSignal.any([question.signal, failed.signal]) : failed.signal
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(
    () => late.reject(new RoostError('CALL_TIMEOUT', 'it did not answer in time')),
    question.timeoutMs ?? TIMEOUT_MS,
  )
  try {
    const path = typeof question.path === 'string' ? question.path : question.path(node)
    const response = askNode(host, node, path, { ...question.init, signal })
    return await Promise.race([response.then((answer) => question.read(answer, node)), late.promise])
  } catch (error) {
    failed.abort()
    throw error
  } finally {
    clearTimeout(timer)
  }
}
