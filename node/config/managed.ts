import { isDeepStrictEqual } from 'node:util'
import type { ManagedConfiguration } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { checkLayer } from './check.ts'
import type { Layer } from './schema.ts'

type Table = Readonly<Record<string, unknown>>

/**
 * Puts a fleet profile's settings and sensors below the owner's layers. A plugin's settings are
 * merged key by key. Also returns the profile's entries that lose. Throws `CONFIG_MALFORMED`.
 */
export function addManagedLayer(
  own: readonly Layer[],
  { settings, sensors }: ManagedConfiguration,
): { layers: Layer[]; overridden: string[] } {
  const checked = checkLayer({ ...settings, sensors })
  if ('fault' in checked) throw new RoostError('CONFIG_MALFORMED', `the fleet profile: ${checked.fault.message}`)
  const { plugins: managedPlugins = {}, sensors: managedSensors = {}, ...others } = checked.layer
  const overridden = [
    ...losingKeys('settings', others, own),
    ...losingKeys(
      'sensors',
      managedSensors,
      own.map((layer) => layer.sensors ?? {}),
    ),
  ]
  const plugins: Layer['plugins'] = {}
  for (const [name, managed] of Object.entries(managedPlugins)) {
    const chosen = own.find((layer) => layer.plugins?.[name] !== undefined)?.plugins?.[name] ?? {}
    const key = `settings.plugins.${name}`
    plugins[name] = chosen && { ...managed, ...chosen }
    overridden.push(...(chosen ? losingKeys(key, managed || {}, [chosen]) : [key]))
  }
  return { layers: [{ plugins }, ...own, { ...others, sensors: managedSensors }], overridden }
}

function losingKeys(prefix: string, managed: Table, own: readonly Table[]): string[] {
  return Object.entries(managed).flatMap(([key, value]) => {
    const winner = own.find((table) => Object.hasOwn(table, key))
    return winner && !isDeepStrictEqual(winner[key], value) ? `${prefix}.${key}` : []
  })
}
