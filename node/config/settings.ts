import { hostname, userInfo } from 'node:os'
import { isAbsolute, resolve } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import type { DaemonSettings } from './daemon-settings.ts'
import { withEphemeralLayer } from './ephemeral.ts'
import { configFilesIn, requireOneConfigFile } from './file-names.ts'
import { SETTING_KEYS, type SettingKey, type SettingTexts } from './keys.ts'
import { parseLabel, type Warn } from './label.ts'
import { withMergedPlugins } from './merged-plugins.ts'
import { defaultPaths, type Environment } from './paths.ts'
import type { PluginCatalog } from './plugin-catalog.ts'
import type { Layer } from './schema.ts'
import { DEFAULT_LISTEN, DEFAULT_PORT, DEFAULT_SOFTWARE } from './defaults.ts'
import { contextDataDir, type Context } from './contexts.ts'

/** The merged settings of the daemon and the CLI. */
export type Settings = DaemonSettings & {
  /** The name of the context, unless it is the first one. */
  readonly context?: string
  /** The configuration files that were read, highest precedence first. */
  readonly files?: readonly string[]
  readonly ui?: Layer['ui']
  /** The managed settings and sensors that the owner's take precedence over. */
  readonly overridden?: readonly string[]
}

export interface SettingsSources {
  readonly flags: SettingTexts
  readonly env: Environment
  /** The result of `selectContext`. */
  readonly context?: Context | undefined
  /** A file to read instead of the user and system configuration files. It must exist. */
  readonly configFile?: string | undefined
  /** The plugins that run unless a configuration file disables them. */
  readonly pluginNames: readonly string[]
  /** Lets an error suggest a plugin's setting. */
  readonly catalog?: PluginCatalog | undefined
  /** Also checks the names and keys under `plugins`, for which it loads the plugins. It needs `catalog`. */
  readonly checksPlugins?: boolean
  readonly managed?: Settings['managed']
  /** Takes only the directories from an invalid file, instead of failing. */
  readonly salvages?: boolean
  /** Receives warnings about values that are valid but probably not what was meant. */
  readonly warn?: Warn | undefined
}

/**
 * Merges settings in order of precedence: flags, environment, user file, system file. `labels` and `sensors` are merged
 * by name, and `plugins` at every depth. Throws `CONFIG_MALFORMED` or `FILE_UNREADABLE`.
 *
 * If only directories are set, neither the YAML parser nor the schemas are loaded, because loading them takes longer
 * than a typical client request.
 */
export async function loadSettings(sources: SettingsSources): Promise<Settings> {
  const paths = defaultPaths(sources.env)
  const files = sources.configFile === undefined ? findFiles(paths.configDirs, sources) : [resolve(sources.configFile)]
  const variables = Object.entries(textsFromEnvironment(sources.env)).filter(([key]) => !(key in sources.flags))
  const flags = await layerFromTexts(sources.flags, sources.warn)
  const shared = [
    await layerFromTexts(Object.fromEntries(variables), sources.warn),
    ...(await readFiles(files, sources.configFile === undefined, sources)),
  ]
  const context = sources.context?.id === undefined ? undefined : sources.context
  const contextFiles = context ? findFiles([contextDataDir(context, sources.env)], sources) : []
  const given = [flags, ...(context ? await contextLayers(context, contextFiles, shared, sources) : shared)]
  const own = withEphemeralLayer(withMergedPlugins(given), sources.warn)
  const { managed } = sources
  const merged = managed && (await import('./managed.ts')).addManagedLayer(own, managed)
  const layers = merged?.layers ?? own

  const first = <Key extends keyof Layer>(key: Key): Layer[Key] =>
    layers.find((layer) => layer[key] !== undefined)?.[key]
  const discovery = first('discovery')
  const settings: Settings = {
    files: [...contextFiles, ...files],
    ...(context && { context: context.name }),
    ...(merged && { managed, overridden: merged.overridden }),
    dataDir: first('data') ?? paths.dataDir,
    userDir: first('user') ?? paths.userDir,
    name: first('name') ?? (hostname() || 'node'),
    userName: first('user-name') ?? loginName(),
    listen: first('listen') ?? DEFAULT_LISTEN,
    port: first('port') ?? DEFAULT_PORT,
    announce: first('announce') ?? [],
    ...(first('connect')?.length && { connect: first('connect') }),
    ...(first('mdns') && { mdns: true }),
    ...(first('availability') && { availability: first('availability') }),
    ...(first('ephemeral') && { ephemeral: true }),
    ...(first('resume') && { resume: true }),
    apiPort: first('api-port') ?? 0,
    ...(first('ui') && { ui: first('ui') }),
    plugins: pluginsOf(layers, sources.pluginNames),
    labels: mergeByName(layers.map((layer) => layer.labels)),
    sensors: sensorsOf(layers),
    software: first('software') ?? DEFAULT_SOFTWARE,
    ...(first('idle-connections') && { idleConnections: first('idle-connections') }),
    ...(discovery && {
      discovery: {
        cellSize: discovery['cell-size'],
        layoutIntervalMs: discovery['layout-interval'],
        fanOut: discovery['fan-out'],
        hasFallbacks: discovery.fallbacks,
      },
    }),
    logLevel: first('log-level') ?? 'info',
    logSize: first('log-size') ?? 10 * 1024 ** 2,
    logFiles: first('log-files') ?? 5,
  }
  if (sources.checksPlugins && sources.catalog && settings.files?.length)
    await (await import('./plugin-sections.ts')).requireKnownSections(settings, sources.catalog)
  return settings
}

/** Throws `CONFIG_MALFORMED` with a file and line if a plugin has failed because of a setting in the owner's files. */
export async function requireValidPlugins({ files = [] }: Settings, failures: readonly RoostError[]): Promise<void> {
  for (const failure of failures) {
    const error = await (await import('./plugin-sections.ts')).locatePluginError(files, failure)
    if (error) throw error
  }
}

/**
 * Returns the first of these settings that the user has made, as a variable's name or as `KEY in FILE`. The system's
 * file does not count, because it applies to every user of the machine.
 */
export async function findOwnSetting(
  keys: readonly SettingKey[],
  { env, configFile }: Pick<SettingsSources, 'env' | 'configFile'>,
): Promise<string | undefined> {
  const texts = textsFromEnvironment(env)
  const variable = keys.find((key) => key in texts)
  if (variable) return SETTING_KEYS[variable].env
  const file = configFile ?? configFilesIn(defaultPaths(env).userDir)[0]
  const [layer] = await readFiles(file === undefined ? [] : [resolve(file)], configFile === undefined, {})
  const key = keys.find((one) => layer?.[one] !== undefined)
  return key && `${key} in ${file}`
}

/** Puts a context's own settings before the shared ones, without those that two daemons cannot share. */
async function contextLayers(
  context: Context,
  files: readonly string[],
  shared: readonly Layer[],
  sources: SettingsSources,
): Promise<Layer[]> {
  const data = contextDataDir(context, sources.env)
  const own = await readFiles(files, true, sources)
  const inherited = shared.map(({ ui: _ui, ...layer }) => layer)
  return [{ data }, ...own, { port: context.port ?? 0, 'api-port': 0, announce: [], connect: [] }, ...inherited]
}

function findFiles(directories: readonly string[], { salvages }: Pick<SettingsSources, 'salvages'>): string[] {
  for (const directory of salvages ? [] : directories) requireOneConfigFile(directory)
  return directories.flatMap(configFilesIn)
}

async function readFiles(
  files: readonly string[],
  isDefault: boolean,
  { warn, salvages, catalog }: Pick<SettingsSources, 'warn' | 'salvages' | 'catalog'>,
): Promise<Layer[]> {
  if (files.length === 0) return []
  const { readConfigFile } = await import('./file.ts')
  return Promise.all(files.map((file) => readConfigFile(file, { isDefault, warn, salvages, catalog })))
}

function textsFromEnvironment(env: Environment): SettingTexts {
  const texts: Partial<Record<SettingKey, string>> = {}
  for (const [key, { env: variable }] of Object.entries(SETTING_KEYS)) {
    const text = variable && env[variable]
    if (text) texts[key as SettingKey] = text
  }
  return texts
}

/** Parses flags and environment variables. Relative paths are resolved against the working directory. */
async function layerFromTexts(texts: SettingTexts, warn?: Warn): Promise<Layer> {
  const paths: Layer = {}
  for (const key of ['data', 'user'] as const) if (texts[key] !== undefined) paths[key] = absolutePath(texts[key])
  const others = Object.entries(texts).filter(([key]) => !Object.hasOwn(paths, key))
  if (others.length === 0) return paths
  const { checkLayer } = await import('./check.ts')
  const checked = checkLayer({
    ...paths,
    ...Object.fromEntries(others.map(([key, text]) => [key, convert(key as SettingKey, text, warn)])),
  })
  if ('layer' in checked) return checked.layer
  const { env, flag } = SETTING_KEYS[checked.fault.path[0] as SettingKey]
  throw new RoostError('CONFIG_MALFORMED', `${[flag, env].filter(Boolean).join(' or ')}: ${checked.fault.message}`, {
    hint: checked.fault.hint ?? 'see docs/reference/configuration.md for valid values',
  })
}

function absolutePath(path: string): string {
  return isAbsolute(path) ? path : resolve(path)
}

/** Converts text to the value that a file would hold. Invalid text is returned unchanged for the schema to reject. */
function convert(key: SettingKey, text: string, warn?: Warn): unknown {
  switch (key) {
    case 'port':
    case 'api-port':
    case 'log-files':
      return /^\d+$/.test(text) ? Number(text) : text
    case 'mdns':
    case 'resume':
      return /^(true|1|yes|on)$/i.test(text) || (/^(false|0|no|off)$/i.test(text) ? false : text)
    case 'announce':
    case 'connect':
    case 'listen':
    case 'software':
      return text.split(',').map((item) => item.trim())
    case 'labels':
      return Object.fromEntries(text.split(',').map((item) => Object.values(parseLabel(item.trim(), warn))))
    default:
      return text
  }
}

function pluginsOf(layers: readonly Layer[], builtIn: readonly string[]): Settings['plugins'] {
  const chosen = mergeByName<Record<string, unknown> | false | null>([
    ...layers.map((layer) => layer.plugins),
    Object.fromEntries(builtIn.map((name) => [name, {}])),
  ])
  return Object.fromEntries(
    Object.entries(chosen)
      .filter(([, settings]) => settings !== false)
      .map(([name, settings]) => [name, settings || {}]),
  )
}

function sensorsOf(layers: readonly Layer[]): Settings['sensors'] {
  const sensors = Object.entries(mergeByName(layers.map((layer) => layer.sensors)))
  return Object.fromEntries(
    sensors.map(([name, { every, timeout, ...what }]) => [name, { ...what, everyMs: every, timeoutMs: timeout }]),
  )
}

/** Merges maps by key. Earlier maps take precedence. */
function mergeByName<Value>(tables: readonly (Readonly<Record<string, Value>> | undefined)[]): Record<string, Value> {
  return Object.assign({}, ...tables.toReversed())
}

/** Returns the login name, or `uid-N` if the user id has none, which is common in containers. */
function loginName(): string {
  try {
    return userInfo().username
  } catch {
    return `uid-${process.getuid?.() ?? 0}`
  }
}
