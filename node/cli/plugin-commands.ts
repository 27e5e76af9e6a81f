import type { Command } from 'commander'
import type { Plugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { UNCONFIGURED } from '../config/index.ts'
import { childOf, moveUnderNouns, PACKAGE_COMMANDS } from './command-tree.ts'
import type { Session } from './session.ts'

interface Provider {
  readonly plugin: Plugin
  /** False for a built-in plugin. */
  readonly isPackage: boolean
}

/** A loaded plugin or its load error. One broken plugin must not disable the others' commands. */
type Loaded = { readonly name: string } & (Provider | { readonly error: RoostError })

/** The built-in commands that the first release lacks. A plugin package that uses one of these names keeps it. */
export const LATER_COMMANDS: ReadonlySet<string> = new Set([
  'alerts',
  'api',
  'attributes',
  'backup',
  'context',
  'deploy',
  'fleet',
  'history',
  'metrics',
  'object',
  'prometheus',
  'recover',
  'requeue',
  'rerun',
  'restore',
  'sdk',
  'serve',
  'service',
  'slurm',
  'space',
  'sql',
  'ssh',
  'tes',
  'topic',
  'ui',
  'uninstall',
])

/** Adds every plugin's command names for `roost help`, without loading the command modules. */
export async function addPluginSummaries(program: Command, session: Session): Promise<void> {
  for (const loaded of await loadPlugins(session))
    if ('plugin' in loaded) addSummaries(program, loaded)
    else session.output.progress(`plugin ${loaded.name}: ${loaded.error.message}`, 'warning')
}

/** Loads and registers every plugin's commands, including their flags. */
export async function addAllPluginCommands(program: Command, session: Session): Promise<void> {
  moveUnderNouns(program)
  for (const loaded of await loadPlugins(session))
    if ('plugin' in loaded) await registerPlugin(program, session, loaded)
    else session.output.progress(`plugin ${loaded.name}: ${loaded.error.message}`, 'warning')
}

/** Registers the commands of the plugin that provides `word`, if there is one. */
export async function addPluginCommands(program: Command, session: Session, word: string): Promise<void> {
  const all = await loadPlugins(session)
  const owner = all.find((loaded) => provides(loaded, word))
  if (owner && 'plugin' in owner) return registerPlugin(program, session, owner, word)
  const broken = all.find((loaded) => 'error' in loaded)
  if (broken && 'error' in broken)
    throw new RoostError(
      'PLUGIN_FAILED',
      `unknown command "${word}"; it may belong to plugin ${broken.name}, which failed to load: ${broken.error.message}`,
      {
        cause: broken.error,
        hint: broken.error.hint,
      },
    )
}

/** Returns the plugin package that provides a command, if any. Errors in the settings are left to the command. */
export async function packageProviding(word: string, session: Session): Promise<Plugin | undefined> {
  const { builtInPlugins } = session.host
  const { LATER_PLUGINS } = await import('../host/index.ts')
  const mayBePackage = (name: string): boolean => LATER_PLUGINS.has(name) || !Object.hasOwn(builtInPlugins, name)
  for (const loaded of await loadPlugins(session, mayBePackage).catch(() => []))
    if ('plugin' in loaded && provides(loaded, word) && loaded.isPackage) return loaded.plugin
  return undefined
}

/** Registers a plugin's commands. With `word`, the plugin may leave out the others. */
export async function registerPlugin(
  program: Command,
  session: Session,
  provider: Provider,
  word?: string,
): Promise<void> {
  const { plugin } = provider
  removeReplaced(program, plugin)
  const module = await plugin.commands?.load()
  module?.register(program, session, word)
  place(program, provider, word)
}

/** Gives a plugin's commands their summaries and their places in the help. */
function place(program: Command, { plugin, isPackage }: Provider, typed?: string): void {
  for (const [word, summary] of Object.entries(plugin.commands?.words ?? {})) {
    const command = childOf(program, word)?.summary(summary)
    if (isPackage) command?.helpGroup(PACKAGE_COMMANDS)
  }
  moveUnderNouns(program, typed)
}

function provides(loaded: Loaded, word: string): boolean {
  return 'plugin' in loaded && Object.hasOwn(loaded.plugin.commands?.words ?? {}, word)
}

/** Removes the built-in commands that a plugin replaces, because Commander rejects duplicates. */
function removeReplaced(program: Command, { commands }: Plugin): void {
  const isReplaced = (word: string): boolean => LATER_COMMANDS.has(word) && Object.hasOwn(commands?.words ?? {}, word)
  Object.assign(program, { commands: program.commands.filter((command) => !isReplaced(command.name())) })
}

/** Imports the configured plugins, built-in ones first. The plugin contract requires this to be cheap. */
async function loadPlugins(
  { host, clientSettings }: Session,
  isWanted: (name: string) => boolean = () => true,
): Promise<Loaded[]> {
  const { isDisplaced, loadPlugin } = await import('../host/index.ts')
  const { plugins, dataDir } = await clientSettings()
  const loaded = await Promise.all(
    Object.keys(plugins)
      .filter(isWanted)
      .map(async (name): Promise<Loaded> => {
        try {
          const plugin = await loadPlugin(name, {
            builtIn: host.builtInPlugins,
            searchDirs: [dataDir, process.cwd()],
            isConfigured: plugins[name] !== UNCONFIGURED,
          })
          const builtIn = Object.hasOwn(host.builtInPlugins, name) ? await host.builtInPlugins[name]?.() : undefined
          return { name, plugin, isPackage: plugin !== builtIn }
        } catch (error) {
          return { name, error: asRoostError(error) }
        }
      }),
  )
  return loaded.filter(({ name }) => !isDisplaced(name, loaded))
}

function addSummaries(program: Command, provider: Provider): void {
  removeReplaced(program, provider.plugin)
  for (const word of Object.keys(provider.plugin.commands?.words ?? {})) program.command(word)
  place(program, provider)
}
