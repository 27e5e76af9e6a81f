import { isDeepStrictEqual } from 'node:util'
import type { Settings } from './settings.ts'

/** The fields of `Settings` whose keys are not their names in kebab case. */
const KEYS: Readonly<Record<string, string>> = { dataDir: 'data', userDir: 'user' }

/** Returns the keys of the settings that differ, such as `port` or `plugins.aem.cores`. */
export function changedSettings(before: Settings, after: Settings): string[] {
  const inPlugin = (name: string): string[] => {
    const [old, now] = [before.plugins[name], after.plugins[name]]
    return old && now ? changedFields(old, now).map((key) => `plugins.${name}.${key}`) : [`plugins.${name}`]
  }
  return changedFields(before, after)
    .filter((field) => !['context', 'files', 'managed', 'overridden'].includes(field))
    .flatMap((field) =>
      field === 'plugins'
        ? changedFields(before.plugins, after.plugins).flatMap(inPlugin)
        : (KEYS[field] ?? field.replaceAll(/[A-Z]/g, '-$&').toLowerCase()),
    )
}

function changedFields(before: Readonly<Record<string, unknown>>, after: Readonly<Record<string, unknown>>): string[] {
  return Object.keys({ ...before, ...after }).filter((field) => !isDeepStrictEqual(before[field], after[field]))
}
