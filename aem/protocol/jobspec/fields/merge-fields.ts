import type { Plain } from '../../../../overlay/index.ts'

/** Fields of a job in the native format, before validation. */
export type JobFields = Readonly<Record<string, Plain>>

/** Lists that an override extends. It replaces any other list. */
const EXTENDED_LISTS: ReadonlySet<string> = new Set(['stage.in', 'stage.out', 'secrets', 'volumes', 'mounts'])
/** Fields whose scalar form is short for a mapping with this key. */
const SHORT_FORMS: ReadonlyMap<string, string> = new Map([
  ['children', 'count'],
  ['service', 'name'],
  ['gpus', 'count'],
  ['tasks', 'count'],
])
/** Fields that cannot be combined: overriding one removes the other. `each` is replaced as a whole. */
const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  ['each', 'each'],
  ['spread', 'pack'],
  ['pack', 'spread'],
])

/** Returns `fields` with `overrides` applied. Mappings are merged, and `true` keeps the settings of a mapping. */
export function mergeFields(fields: JobFields, overrides: JobFields, prefix = ''): JobFields {
  const merged = new Map(Object.entries(fields))
  for (const name of Object.keys(overrides)) {
    const alternative = ALTERNATIVES.get(prefix + name)
    if (alternative !== undefined) merged.delete(alternative)
  }
  for (const [name, value] of Object.entries(overrides))
    merged.set(name, mergeValue(merged.get(name), value, prefix + name))
  return Object.fromEntries(merged)
}

function mergeValue(value: Plain | undefined, override: Plain, path: string): Plain {
  if (value === undefined || value === null) return override
  if (EXTENDED_LISTS.has(path)) return [...new Set([...listOf(value), ...listOf(override)])]
  if (isMapping(value) && isMapping(override)) return mergeFields(value, override, `${path}.`)
  const key = SHORT_FORMS.get(path)
  if (key !== undefined && isMapping(override)) return { [key]: value, ...override }
  if (key !== undefined && isMapping(value) && override !== 0) return { ...value, [key]: override }
  return override === true && isMapping(value) ? value : override
}

function listOf(value: Plain): readonly Plain[] {
  return Array.isArray(value) ? value : [value]
}

function isMapping(value: Plain): value is JobFields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
