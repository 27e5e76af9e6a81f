import { readFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'

/** Loaders for the built-in plugins, by name. */
export type BuiltInPlugins = Readonly<Record<string, () => Promise<Plugin>>>

/** The built-in plugins that the first release lacks. A configured package that uses one of these names keeps it. */
export const LATER_PLUGINS: ReadonlySet<string> = new Set(['monitor', 'shared', 'fleet'])

/** Returns whether the built-in plugin `name` gives way to one of the plugins, which are listed by configured name. */
export function isDisplaced(
  name: string,
  loaded: readonly { readonly name: string; readonly plugin?: Plugin }[],
): boolean {
  return LATER_PLUGINS.has(name) && loaded.some((other) => other.name !== name && other.plugin?.name === name)
}

/**
 * Loads a built-in plugin or a plugin package. Packages are resolved from roost's installation, then from `searchDirs`.
 * Rejects with `PLUGIN_FAILED` if the package is missing, fails to load or exports no plugin.
 */
export async function loadPlugin(
  name: string,
  options: { builtIn: BuiltInPlugins; searchDirs: readonly string[]; isConfigured?: boolean },
): Promise<Plugin> {
  const builtIn = Object.hasOwn(options.builtIn, name) ? options.builtIn[name] : undefined
  if (!builtIn) return loadPackage(name, options.searchDirs)
  if (!options.isConfigured || !LATER_PLUGINS.has(name)) return builtIn()
  // The settings may be meant for the built-in plugin, so they must not run code from the current directory.
  return loadPackage(name, options.searchDirs.slice(0, 1)).catch(builtIn)
}

async function loadPackage(name: string, searchDirs: readonly string[]): Promise<Plugin> {
  const path = resolvePackage(name, searchDirs)
  let loaded: Record<string, unknown>
  try {
    loaded = (await import(pathToFileURL(path).href)) as Record<string, unknown>
  } catch (cause) {
    throw new RoostError(
      'PLUGIN_FAILED',
      `failed to load package ${name}: ${cause instanceof Error ? cause.message : String(cause)}`,
      { cause },
    )
  }
  if (!isPlugin(loaded['plugin']))
    throw new RoostError(
      'PLUGIN_FAILED',
      `package ${name} must export a \`plugin\` with name, version, needs, provides and start()`,
    )
  return loaded['plugin']
}

function resolvePackage(name: string, searchDirs: readonly string[]): string {
  for (const base of [import.meta.url, ...searchDirs.map((dir) => pathToFileURL(join(dir, 'package.json')).href)]) {
    const manifestPath = packageManifest(name, base)
    if (manifestPath === undefined) continue
    const manifest = JSON.parse(readFileSync(manifestPath, 'utf8')) as { exports?: unknown; main?: unknown }
    const entry = importEntry(manifest.exports) ?? (typeof manifest.main === 'string' ? manifest.main : 'index.js')
    return join(dirname(manifestPath), entry)
  }
  throw new RoostError('PLUGIN_FAILED', `cannot find a plugin or package named ${name}`, {
    hint: `install it next to roost: npm install ${name}`,
  })
}

function packageManifest(name: string, base: string): string | undefined {
  try {
    return findPackageJSON(name, base)
  } catch {
    return undefined
  }
}

/**
 * Returns the entry point that `exports` defines for importing the package (Node.js documentation, "Conditional
 * exports").
 */
function importEntry(exports: unknown): string | undefined {
  if (typeof exports === 'string') return exports
  if (typeof exports !== 'object' || exports === null) return undefined
  for (const [key, value] of Object.entries(exports)) {
    if (key === '.' || key === 'import' || key === 'node' || key === 'default') {
      const entry = importEntry(value)
      if (entry !== undefined) return entry
    }
  }
  return undefined
}

function isPlugin(value: unknown): value is Plugin {
  if (typeof value !== 'object' || value === null) return false
  const plugin = value as Partial<Record<keyof Plugin, unknown>>
  return (
    typeof plugin.name === 'string' &&
    typeof plugin.version === 'string' &&
    Array.isArray(plugin.needs) &&
    Array.isArray(plugin.provides) &&
    typeof plugin.start === 'function'
  )
}
