import type { CommandContext } from '../../overlay/contract/index.ts'

interface Mark {
  /** The response header that sets the mark, and the field that it adds to JSON output. */
  readonly header: string
  readonly field: string
  readonly warning: string
  /** Sets the mark before any request. */
  readonly isCertain?: boolean | undefined
}

/**
 * Returns a context whose requests to a plugin accept answers that may be out of date. The first such answer prints the
 * warning, and JSON output then gets `isStale`. With `isCertain`, that happens at once.
 */
export function acceptingStale(
  context: CommandContext,
  { plugin, ...mark }: { readonly plugin: string; readonly warning: string; readonly isCertain?: boolean },
): CommandContext {
  const marked = markingOutput(context, { header: 'roost-stale', field: 'isStale', ...mark })
  return {
    ...marked,
    fetch(url, init) {
      if (typeof url !== 'string' || !url.startsWith(`http://roost/${plugin}/`)) return context.fetch(url, init)
      return marked.fetch(`${url}${url.includes('?') ? '&' : '?'}stale=true`, init)
    },
  }
}

/** Returns a context that warns at the first response with a header, and from then on adds a field to JSON output. */
export function markingOutput(context: CommandContext, { header, field, warning, isCertain }: Mark): CommandContext {
  const { output } = context
  let isMarked = false
  const mark = (): void => {
    if (!isMarked) output.progress(`warning: ${warning}`, 'warning')
    isMarked = true
  }
  const marked = (value: unknown): unknown =>
    isMarked && !Array.isArray(value) ? { ...(value as object), [field]: true } : value
  if (isCertain) mark()
  return {
    ...context,
    output: {
      ...output,
      document: (value) => output.document(marked(value)),
      record: (value) => output.record(marked(value)),
      // A streamed list has no room for another field.
      ...(output.list && {
        async list(name, items) {
          if (!isMarked) return output.list?.(name, items)
          const all: unknown[] = []
          for await (const item of items) all.push(item)
          output.document(marked({ [name]: all }))
        },
      }),
    },
    async fetch(url, init) {
      const response = await context.fetch(url, init)
      if (response.headers.has(header)) mark()
      return response
    },
  }
}
