import { existsSync, readFileSync, statSync } from 'node:fs'
import { findPackageJSON, registerHooks } from 'node:module'
import { basename, dirname, isAbsolute, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Plugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'

/** Loaders for the built-in plugins, by name. */
export type BuiltInPlugins = Readonly<Record<string, () => Promise<Plugin>>>

/**
 * Loads a built-in plugin, a package, or the file or folder at an absolute path. Packages are resolved from roost's
 * installation, then from `searchDirs`. Rejects with `PLUGIN_FAILED` if it is missing, fails to load or exports no
 * plugin.
 */
export async function loadPlugin(
  name: string,
  options: { builtIn: BuiltInPlugins; searchDirs: readonly string[] },
): Promise<Plugin> {
  const builtIn = Object.hasOwn(options.builtIn, name) ? options.builtIn[name] : undefined
  return builtIn ? builtIn() : loadPackage(name, options.searchDirs)
}

/** Checks whether `loadPlugin` would find a package, without running its code. */
export function isInstalled(name: string, searchDirs: readonly string[]): boolean {
  return name.startsWith('file:') || findManifest(name, searchDirs) !== undefined
}

async function loadPackage(name: string, searchDirs: readonly string[]): Promise<Plugin> {
  const path = resolveEntry(name.startsWith('file:') ? fileURLToPath(name) : name, searchDirs)
  shareOwnPackage()
  let loaded: Record<string, unknown>
  try {
    loaded = (await import(pathToFileURL(path).href)) as Record<string, unknown>
  } catch (cause) {
    // Node.js gives the position of a syntax error only if it is uncaught.
    const advice = cause instanceof SyntaxError ? '; `node --check FILE` finds the line' : ''
    throw loadError(`failed to load ${path}: ${asRoostError(cause).message}${advice}`, cause)
  }
  if (!isPlugin(loaded['plugin']))
    throw loadError(`${path} must export a \`plugin\` with name, version, needs, provides and start()`)
  return loaded['plugin']
}

function resolveEntry(name: string, searchDirs: readonly string[]): string {
  if (isAbsolute(name)) {
    if (!existsSync(name)) throw loadError(`${name} does not exist, or this user cannot read it`)
    if (statSync(name).isDirectory()) return readEntry(join(name, 'package.json'))
    return basename(name) === 'package.json' ? readEntry(name) : name
  }
  const manifestPath = findManifest(name, searchDirs)
  if (manifestPath !== undefined) return readEntry(manifestPath)
  throw new RoostError('PLUGIN_FAILED', `cannot find a plugin or package named ${name}`, {
    hint: `install it next to roost with \`npm install ${name}\`, or give a path that starts with / or ./`,
  })
}

/** Returns the entry point of a folder, given the path of its package.json, which need not exist. */
function readEntry(manifestPath: string): string {
  try {
    const text = existsSync(manifestPath) ? readFileSync(manifestPath, 'utf8').trimStart() : '{}'
    const manifest = JSON.parse(text) as { exports?: unknown; main?: unknown }
    const entry = importEntry(manifest.exports) ?? (typeof manifest.main === 'string' ? manifest.main : 'index.js')
    return join(dirname(manifestPath), entry)
  } catch (cause) {
    throw loadError(`cannot read ${manifestPath}: ${asRoostError(cause).message}`, cause)
  }
}

function loadError(message: string, cause?: unknown): RoostError {
  return new RoostError('PLUGIN_FAILED', message, {
    cause,
    hint: 'fix the plugin, or remove it from `plugins` in the configuration',
  })
}

let isOwnPackageShared = false

/** Resolves `roost-grid` to the running installation for plugins that have no copy of their own. */
function shareOwnPackage(): void {
  if (isOwnPackageShared) return
  isOwnPackageShared = true
  registerHooks({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context)
      } catch (error) {
        if (!/^roost-grid(\/|$)/.test(specifier)) throw error
        return next(specifier, { ...context, parentURL: import.meta.url })
      }
    },
  })
}

function findManifest(name: string, searchDirs: readonly string[]): string | undefined {
  const bases = [import.meta.url, ...searchDirs.map((dir) => pathToFileURL(join(dir, 'package.json')).href)]
  return bases.map((base) => packageManifest(name, base)).find((path) => path !== undefined)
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
