import type { CommandContext } from '../../overlay/contract/index.ts'

/**
 * Returns a context whose requests to a plugin accept answers that may be out of date. The first such answer prints the
 * warning, and JSON output then gets `isStale`. With `isCertain`, that happens at once.
 */
export function acceptingStale(
  context: CommandContext,
  { plugin, warning, isCertain }: { readonly plugin: string; readonly warning: string; readonly isCertain?: boolean },
): CommandContext {
  // A streamed list has no room for another field.
  const { list: _list, ...output } = context.output
  let isStale = false
  const markStale = (): void => {
    if (!isStale) output.progress(`warning: ${warning}`, 'warning')
    isStale = true
  }
  const marked = (value: unknown): unknown =>
    isStale && !Array.isArray(value) ? { ...(value as object), isStale } : value
  if (isCertain) markStale()
  return {
    ...context,
    output: {
      ...output,
      document: (value) => output.document(marked(value)),
      record: (value) => output.record(marked(value)),
    },
    async fetch(url, init) {
      if (typeof url !== 'string' || !url.startsWith(`http://roost/${plugin}/`)) return context.fetch(url, init)
      const response = await context.fetch(`${url}${url.includes('?') ? '&' : '?'}stale=true`, init)
      if (response.headers.has('roost-stale')) markStale()
      return response
    },
  }
}
