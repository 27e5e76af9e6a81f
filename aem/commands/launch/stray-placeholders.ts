import type { Plain } from '../../../overlay/index.ts'
import { readDescription, type JobFields } from '../../protocol/index.ts'

/** The fields in which placeholders work, or braces mean something else. */
const EXEMPT: ReadonlySet<string> = new Set(['run', 'each', 'where', 'rank'])
const BRACES = /(?<![${])\{([^{}]*?)(?:\/\/|\/\.|\/|\.)?\}/g

/** Warns about each placeholder of an array's items that stands outside the command, where it remains text. */
export function strayPlaceholderNotes(raw: JobFields): string[] {
  if (raw['each'] === undefined) return []
  const names = new Set(['', '#', ...(readDescription(raw).each?.columns ?? [])])
  return Object.entries(raw)
    .flatMap(([field, value]) => (EXEMPT.has(field) ? [] : textsOf(value, field)))
    .flatMap(({ path, text }) => {
      const [found] = [...text.matchAll(BRACES)].find(([, name]) => names.has(name!)) ?? []
      if (found === undefined) return []
      const remedy = path.startsWith('env.')
        ? `put \`env ${path.slice('env.'.length)}=${found}\` before the program instead`
        : 'placeholders work only in the command'
      return `${found} in ${path} is not replaced; ${remedy}`
    })
}

function textsOf(value: Plain | undefined, path: string): { readonly path: string; readonly text: string }[] {
  if (typeof value === 'string') return [{ path, text: value }]
  if (Array.isArray(value)) return value.flatMap((item: Plain) => textsOf(item, path))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, item]) => textsOf(item as Plain, `${path}.${name}`))
}
