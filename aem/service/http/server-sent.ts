/** The media type that `EventSource` requests (HTML Living Standard, section 9.2). */
const EVENT_STREAM = 'text/event-stream'
const NDJSON = 'application/x-ndjson'

/**
 * Returns an NDJSON stream unchanged, or as server-sent events if the Accept header asks for them. A value's `number`
 * becomes its event id, which lets a browser resume after a disconnect.
 */
export function pushed(
  lines: ReadableStream<Uint8Array>,
  accept = '',
): { type: string; body: ReadableStream<Uint8Array> } {
  if (!accept.includes(EVENT_STREAM)) return { type: NDJSON, body: lines }
  const encoder = new TextEncoder()
  let rest = ''
  const events = new TransformStream<string, Uint8Array>({
    transform(text, controller) {
      const whole = (rest + text).split('\n')
      rest = whole.pop()!
      for (const line of whole) controller.enqueue(encoder.encode(eventOf(line)))
    },
  })
  return { type: EVENT_STREAM, body: lines.pipeThrough(new TextDecoderStream() as never).pipeThrough(events) }
}

/** Returns the event number at which to resume, given a Last-Event-ID header. */
export function nextNumber(lastEventId: string | undefined): number | undefined {
  return lastEventId !== undefined && /^\d{1,15}$/.test(lastEventId) ? Number(lastEventId) + 1 : undefined
}

function eventOf(line: string): string {
  const { number } = JSON.parse(line) as { readonly number?: number }
  return `${number === undefined ? '' : `id: ${number}\n`}data: ${line}\n\n`
}
