import type { Warn } from './label.ts'
import type { Layer } from './schema.ts'

/** A machine that forgets everything stores nothing for others, and no job waits for it or leaves results only there. */
const PLUGIN_SETTINGS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  aem: { freeze: 0, resultStore: 0, requireBackup: true },
  xfs: { store: 0 },
}

/** Puts what `ephemeral: true` implies above the given layers. A plugin that is turned off stays off. */
export function withEphemeralLayer(layers: readonly Layer[], warn?: Warn): readonly Layer[] {
  if (!layers.find(({ ephemeral }) => ephemeral !== undefined)?.ephemeral) return layers
  const report = (key: string, given: unknown, implied: unknown): void => {
    if (given !== undefined && given !== implied)
      warn?.(`${key} is ${String(implied)} instead, because this machine is ephemeral`)
  }
  report('availability', layers.find(({ availability }) => availability)?.availability, 'sometimes')
  const plugins: Layer['plugins'] = {}
  for (const [name, implied] of Object.entries(PLUGIN_SETTINGS)) {
    const chosen = layers.find((layer) => layer.plugins?.[name] !== undefined)?.plugins?.[name]
    plugins[name] = chosen !== false && { ...chosen, ...implied }
    if (chosen) for (const [key, value] of Object.entries(implied)) report(`plugins.${name}.${key}`, chosen[key], value)
  }
  return [{ availability: 'sometimes', plugins }, ...layers]
}
