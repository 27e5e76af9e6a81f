import { isAbsolute } from 'node:path'
import { nearest, type RoostError } from '../../overlay/index.ts'
import { unknownSetting, type Fault } from './check.ts'
import { errorAt, readConfigFile } from './file.ts'
import { isRecord } from './literal-text.ts'
import { builtInPaths, type PluginCatalog } from './plugin-catalog.ts'
import type { Settings } from './settings.ts'

/**
 * Checks the `plugins` sections of the configuration files. A setting in the wrong place may have been meant to close
 * something in any plugin, so every fault in these files keeps the whole daemon from starting.
 */

/** Throws `CONFIG_MALFORMED` for the first plugin or key that does not exist. */
export async function requireKnownSections(settings: Settings, catalog: PluginCatalog): Promise<void> {
  const { files = [], plugins, dataDir } = settings
  const layers = await Promise.all(files.map((file) => readConfigFile(file, {})))
  const sections = layers.flatMap((layer, at) =>
    Object.entries(layer.plugins ?? {}).map(([name, section]) => ({ file: files[at]!, name, section })),
  )
  const known = await builtInPaths(catalog)
  for (const { file, name, section } of sections) {
    const isEnabled = name in plugins
    const isTurnedOffAbove = !isEnabled && sections.some((other) => other.name === name && other.section !== false)
    if (isTurnedOffAbove) continue
    if (!isAbsolute(name) && !(await catalog.has(name, dataDir)))
      throw await errorAt(file, unknownPlugin(name, catalog.builtIn, known))
    const keys = isEnabled ? await catalog.keysOf(name, dataDir) : undefined
    const key = keys && findUnknownKey(section, keys)
    if (!key) continue
    const own = keys.map((one) => ['plugins', name, ...one.split('.')])
    throw await errorAt(file, unknownSetting(['plugins', name, ...key], [...own, ...known]))
  }
}

/** Adds the file and line to a plugin's `CONFIG_MALFORMED`. Returns undefined unless one of the files has that setting. */
export async function locatePluginError(files: readonly string[], error: RoostError): Promise<RoostError | undefined> {
  const path = /^plugins(\.[^\s.:]+){2,}/.exec(error.message)?.[0].split('.')
  if (error.code !== 'CONFIG_MALFORMED' || !path) return undefined
  for (const file of files) {
    const section = (await readConfigFile(file, {})).plugins?.[path[1]!]
    if (section && Object.hasOwn(section, path[2]!))
      return errorAt(file, { path, message: error.message, ...(error.hint && { hint: error.hint }) })
  }
  return undefined
}

function unknownPlugin(name: string, builtIn: readonly string[], known: readonly (readonly string[])[]): Fault {
  const path = ['plugins', name]
  if (known.some((other) => other.at(-1) === name)) return unknownSetting(path, known)
  const meant = nearest(name, builtIn)
  return {
    path,
    message: `cannot find a plugin or package named ${name}`,
    hint: meant
      ? `did you mean "${meant}"?`
      : `the built-in ones are ${builtIn.join(', ')}; install another with \`npm install ${name}\`, or give a path that starts with / or ./`,
  }
}

/** Returns the path of the first key that is not listed. It looks inside a map if `keys` lists any of its entries. */
function findUnknownKey(section: unknown, keys: readonly string[]): string[] | undefined {
  for (const [key, value] of Object.entries(isRecord(section) ? section : {})) {
    const isNested = keys.includes(key.split('.').slice(0, -1).join('.'))
    if (!keys.includes(key) || isNested) return [key]
    const inner = keys.flatMap((one) => (one.startsWith(`${key}.`) ? [one.slice(key.length + 1)] : []))
    const found = inner.length > 0 ? findUnknownKey(value, inner) : undefined
    if (found) return [key, ...found]
  }
  return undefined
}
