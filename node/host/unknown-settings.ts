import type { Host, Plugin } from '../../overlay/contract/index.ts'
import { nearest } from '../../overlay/index.ts'

/** Returns a warning for each configured key that the plugin does not know. A plugin without `settings` accepts any key. */
export function describeUnknownSettings({ name, settings }: Plugin, config: Host['config']): string[] {
  if (settings === undefined) return []
  return Object.keys(config)
    .filter((key) => !settings.includes(key))
    .map((key) => {
      const guess = nearest(key, settings)
      const advice = guess === undefined ? `known settings: ${settings.join(', ') || 'none'}` : `did you mean ${guess}?`
      return `ignoring unknown setting plugins.${name}.${key}; ${advice}`
    })
}
