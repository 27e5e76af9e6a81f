import type { SignedStatement } from '../../../overlay/contract/index.ts'
import type { ErrorCode } from '../../../overlay/index.ts'
import type { TunnelLine } from './application-schemas.ts'

/** The outcome of a connection to a forwarded port. */
export type TunnelEvent =
  | { readonly type: 'connected'; readonly node: string; readonly instance: string }
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly message: string; readonly hint: string }

/** Forwards a local port to an application until `signal` aborts. Rejects with a `RoostError`. */
export type OpenTunnel = (
  name: string,
  options: {
    readonly port: number
    readonly owner?: string
    /** The only publisher to connect to. Unlike a job's ownership of a record, a node's identity is proven. */
    readonly node?: string | undefined
    /** Whether the port accepts just one connection. */
    readonly once?: boolean | undefined
    /** Whether other Unix users than the caller may connect. */
    readonly anyUser?: boolean | undefined
    /** The member who asks, if any. */
    readonly member?: string | undefined
    /** That member's proof, if they are another Unix user than the daemon's. */
    readonly guest?: SignedStatement | undefined
    readonly signal: AbortSignal
    readonly onEvent: (event: TunnelEvent) => void
  },
) => Promise<{ readonly port: number; readonly owner?: string }>

/** The maximum number of lines buffered for a slow reader. Further connections work but are not reported. */
const UNREAD_LINES_COUNT_MAX = 1_000

/**
 * Opens a tunnel and streams its port and connection events as JSON lines. It closes when the reader disconnects or
 * `signal` aborts, so a killed command leaves no tunnel behind.
 */
export async function tunnelLines(
  open: OpenTunnel,
  name: string,
  { signal, ...options }: Omit<Parameters<OpenTunnel>[1], 'onEvent'>,
): Promise<ReadableStream<Uint8Array>> {
  const gone = new AbortController()
  const encoder = new TextEncoder()
  let sink: ReadableStreamDefaultController<Uint8Array> | undefined
  const write = (line: TunnelLine): void => {
    if (sink === undefined || gone.signal.aborted || (sink.desiredSize ?? 0) < -UNREAD_LINES_COUNT_MAX) return
    sink.enqueue(encoder.encode(`${JSON.stringify(line)}\n`))
  }
  const end = AbortSignal.any([gone.signal, signal])
  const opened = await open(name, { ...options, signal: end, onEvent: write })
  return new ReadableStream<Uint8Array>({
    start(controller) {
      sink = controller
      write({ type: 'listening', ...opened })
    },
    cancel: () => gone.abort(),
  })
}
