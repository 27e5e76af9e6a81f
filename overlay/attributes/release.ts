import type { Attributes } from './attributes.ts'

/**
 * Returns the version of roost that a node runs, or undefined if its attributes do not tell.
 *
 * Releases 0.1 to 0.3 all called themselves 0.1.0, and only 0.3 advertises that. The other two differ in what their
 * plugins advertise, so they cannot be told apart while those are starting or switched off.
 */
export function releaseOf(attributes: Attributes): string | undefined {
  const { RoostVersion: version, JobFormat: jobFormat, CatalogFormat: catalogFormat } = attributes
  if (typeof version === 'string') return version === '0.1.0' ? '0.3' : version
  const format = jobFormat ?? catalogFormat
  if (format !== undefined) return format === 3 ? '0.2' : undefined
  // Since 0.2, the plugins advertise their formats together with these.
  const hasPlugin = attributes['Volumes'] === true || [attributes['Dynamic']].flat().includes('FreeStore')
  return hasPlugin ? '0.1' : undefined
}
