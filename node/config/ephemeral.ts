import type { Layer } from './schema.ts'

/** A machine that forgets everything stores nothing for others, and no job waits for it or leaves results only there. */
const PLUGIN_SETTINGS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  aem: { freeze: 0, resultStore: 0, requireBackup: true },
  xfs: { store: 0 },
}

/** Puts what `ephemeral: true` implies above the given layers. A plugin that is turned off stays off. */
export function withEphemeralLayer(layers: readonly Layer[]): readonly Layer[] {
  if (!layers.find(({ ephemeral }) => ephemeral !== undefined)?.ephemeral) return layers
  const plugins: Layer['plugins'] = {}
  for (const [name, implied] of Object.entries(PLUGIN_SETTINGS)) {
    const chosen = layers.find((layer) => layer.plugins?.[name] !== undefined)?.plugins?.[name]
    plugins[name] = chosen !== false && { ...chosen, ...implied }
  }
  return [{ availability: 'sometimes', plugins }, ...layers]
}
