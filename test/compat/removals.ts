/** The names in the manual of 0.4 that are gone. The changelog must mention the last word of each. */
export const REMOVALS: readonly string[] = [
  'error CATALOG_OUTDATED',
  'export roost-grid Given',
  'export roost-grid/client FindNews',
  'export roost-grid/plugin Given',
  'member CallWire.older',
  'member Host.surroundings',
  'member MovedResults.orphans',
  'member Policy.demand',
  'member ReplicatedService.hasDeepCommands',
  'member Wire.older',
]
