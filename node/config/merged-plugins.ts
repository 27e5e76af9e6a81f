import type { Layer } from './schema.ts'

/**
 * Puts a layer on top that has the `plugins` of all the given ones, merged at every depth. One setting in a user's file
 * must not drop a restriction in the system's.
 */
export function withMergedPlugins(layers: readonly Layer[]): readonly Layer[] {
  const plugins = layers.reduceRight<unknown>((lower, layer) => merge(layer.plugins ?? {}, lower), {})
  return [{ plugins: plugins as Layer['plugins'] }, ...layers]
}

function merge(upper: unknown, lower: unknown): unknown {
  if (!isMap(lower)) return upper
  if (!isMap(upper)) return upper ?? lower
  const entries = Object.entries(upper).map(([key, value]) => [key, merge(value, lower[key])])
  return { ...lower, ...Object.fromEntries(entries) }
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
