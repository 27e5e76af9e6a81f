import type { Attributes } from './attributes.ts'

/** The job format and the catalog format of release 0.3, which was the first to announce its version. */
const VERSIONED_FORMAT_MIN = 5

/**
 * Returns the newest format that a node is known to read. Before 0.4, a node announced a format only while the plugin was
 * running, so undefined does not mean that it is old: the plugin may be starting, stopping, broken or turned off.
 */
export function announcedFormat(attributes: Attributes, name: 'JobFormat' | 'CatalogFormat'): number | undefined {
  const format = attributes[name]
  if (typeof format === 'number') return format
  return 'RoostVersion' in attributes ? VERSIONED_FORMAT_MIN : undefined
}
