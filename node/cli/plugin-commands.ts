import type { Command } from 'commander'
import type { Completion, Plugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { childOf, moveUnderNouns, nounOf, PACKAGE_COMMANDS } from './command-tree.ts'
import type { Session } from './session.ts'

interface Provider {
  readonly plugin: Plugin
  /** False for a built-in plugin. */
  readonly isPackage: boolean
}

/** A loaded plugin or its load error. One broken plugin must not disable the others' commands. */
type Loaded = { readonly name: string } & (Provider | { readonly error: RoostError })

/** Adds every plugin's command names for `roost help`, without loading the command modules. */
export async function addPluginSummaries(program: Command, session: Session): Promise<void> {
  await addEach(program, session, (provider) => addSummaries(program, provider))
}

/** Loads and registers every plugin's commands, including their flags. */
export async function addAllPluginCommands(program: Command, session: Session): Promise<void> {
  moveUnderNouns(program)
  await addEach(program, session, (provider) => registerPlugin(program, session, provider))
}

/** Asks the plugins for the values of a placeholder. */
export async function pluginCompletions(
  session: Session,
  placeholder: string,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly Completion[]> {
  for (const loaded of await loadPlugins(session)) {
    const { completions = {} } = ('plugin' in loaded ? await loaded.plugin.commands?.load() : undefined) ?? {}
    if (Object.hasOwn(completions, placeholder)) return completions[placeholder]!(session, prefix, signal)
  }
  return []
}

/** Calls `add` for each plugin. Warns instead if it failed to load, or has a command's name, which Commander would reject. */
async function addEach(
  program: Command,
  session: Session,
  add: (provider: Provider) => void | Promise<void>,
): Promise<void> {
  for (const loaded of await loadPlugins(session)) {
    const warn = (problem: string): void => session.output.progress(`plugin ${loaded.name}: ${problem}`, 'warning')
    if ('error' in loaded) {
      warn(loaded.error.message)
      continue
    }
    const words = loaded.isPackage ? Object.keys(loaded.plugin.commands?.words ?? {}) : []
    const taken = words.find((word) => childOf(program, word) !== undefined || nounOf(word) !== undefined)
    if (taken === undefined) await add(loaded)
    else warn(`roost already has a command "${taken}", so the plugin must rename its own`)
  }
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

/** Registers a plugin's commands. With `word`, the plugin may leave out the others. */
async function registerPlugin(program: Command, session: Session, provider: Provider, word?: string): Promise<void> {
  const module = await provider.plugin.commands?.load()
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

/** Imports the configured plugins, built-in ones first. The plugin contract requires this to be cheap. */
async function loadPlugins({ host, clientSettings }: Session): Promise<Loaded[]> {
  const { loadPlugin } = await import('../host/index.ts')
  const { plugins, dataDir } = await clientSettings()
  return Promise.all(
    Object.keys(plugins).map(async (name): Promise<Loaded> => {
      try {
        const plugin = await loadPlugin(name, { builtIn: host.builtInPlugins, searchDirs: [dataDir, process.cwd()] })
        return { name, plugin, isPackage: !Object.hasOwn(host.builtInPlugins, name) }
      } catch (error) {
        return { name, error: asRoostError(error) }
      }
    }),
  )
}

function addSummaries(program: Command, provider: Provider): void {
  for (const word of Object.keys(provider.plugin.commands?.words ?? {})) program.command(word)
  place(program, provider)
}
