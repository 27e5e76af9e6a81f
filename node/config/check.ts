import type { z } from 'zod'
import { nearest } from '../../overlay/index.ts'
import { SETTING_KEYS } from './keys.ts'
import { layerSchema, type Layer } from './schema.ts'

/** A validation error and the path of the offending setting. */
export interface Fault {
  readonly path: readonly (string | number)[]
  readonly message: string
  readonly hint?: string
}

type Paths = readonly (readonly string[])[]

const DAEMON_PATHS: Paths = [
  ...Object.keys(SETTING_KEYS).map((key) => [key]),
  ...(['ui', 'discovery'] as const).flatMap((name) =>
    Object.keys(layerSchema.shape[name].unwrap().shape).map((key) => [name, key]),
  ),
]

/** Validates one source of settings. Returns the parsed layer or its first error, whose hint may name one of `known`. */
export function checkLayer(value: unknown, known: Paths = []): { readonly layer: Layer } | { readonly fault: Fault } {
  const result = layerSchema.safeParse(value ?? {})
  return result.success ? { layer: result.data } : { fault: faultOf(result.error.issues[0]!, known) }
}

/** Describes an unknown key, with the likely right place or spelling among the daemon's settings and `known`. */
export function unknownSetting(path: Fault['path'], known: Paths): Fault {
  const key = String(path.at(-1))
  const parent = path.slice(0, -1).join('.')
  const message = `unknown setting "${key}"${parent && ` in ${parent}`}`
  const all = [...known, ...DAEMON_PATHS]
  const lastOf = (paths: Paths): string[] => paths.map((one) => one.at(-1)!)
  const siblings = [...new Set(lastOf(all.filter((one) => one.slice(0, -1).join('.') === parent)))]
  const name = key.split('.').at(-1)!
  const sibling = nearest(key, siblings)
  const elsewhere = lastOf(all).includes(name) ? name : sibling ? undefined : nearest(name, lastOf(all))
  const place = all.find((one) => one.at(-1) === elsewhere)
  const hints = [
    sibling && `did you mean "${sibling}"?`,
    place &&
      `"${elsewhere}" belongs ${place.length > 1 ? `under ${place.slice(0, -1).join(' > ')}` : 'at the top level'}; check the indentation`,
  ].filter(Boolean)
  const hint = hints.join(' Or ') || (parent && siblings.length > 0 && `the settings there are ${siblings.join(', ')}`)
  return { path, message, ...(hint && { hint }) }
}

function faultOf(issue: z.core.$ZodIssue, known: Paths): Fault {
  const path = issue.path.map((part) => (typeof part === 'number' ? part : String(part)))
  if (issue.code === 'unrecognized_keys') return unknownSetting([...path, issue.keys[0]!], known)
  const isMisplaced = path.length === 2 && known.some((other) => other.length > 2 && other.at(-1) === path[1])
  if (issue.code === 'invalid_union' && path[0] === 'plugins' && isMisplaced) return unknownSetting(path, known)
  if (issue.code === 'invalid_union' && path[0] === 'plugins')
    return { path, message: `${path.join('.')}: expected a map of settings, or false` }
  if (issue.code === 'invalid_union' && path[0] === 'labels')
    return { path, message: `${path.join('.')}: expected text, a number, true, false or a list of texts` }
  const { message } = issue.code === 'invalid_key' ? issue.issues[0]! : issue
  return { path, message: `${path.join('.') || 'the file'}: ${message.replace(/^Invalid (input|option): /, '')}` }
}
