import type { Command } from 'commander'
import type { Plugin } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { Session } from './session.ts'

/** A loaded plugin or its load error. One broken plugin must not disable the others' commands. */
type Loaded = { readonly name: string; readonly plugin: Plugin } | { readonly name: string; readonly error: RoostError }

/** Adds every plugin's command names for `roost help`, without loading the command modules. */
export async function addPluginSummaries(program: Command, session: Session): Promise<void> {
  for (const loaded of await loadPlugins(session))
    if ('plugin' in loaded) addSummaries(program, loaded.plugin)
    else session.output.progress(`plugin ${loaded.name}: ${loaded.error.message}`, 'warning')
}

/** Loads and registers every plugin's commands, including their flags. */
export async function addAllPluginCommands(program: Command, session: Session): Promise<void> {
  for (const loaded of await loadPlugins(session))
    if ('plugin' in loaded) (await loaded.plugin.commands?.load())?.register(program, session)
    else session.output.progress(`plugin ${loaded.name}: ${loaded.error.message}`, 'warning')
}

/**
 * Registers the commands of the plugin that provides `word`. If none does, adds all command names so that a similar one
 * can be suggested.
 */
export async function addPluginCommands(program: Command, session: Session, word: string): Promise<void> {
  const all = await loadPlugins(session)
  const owner = all.find((loaded) => 'plugin' in loaded && Object.hasOwn(loaded.plugin.commands?.words ?? {}, word))
  if (owner && 'plugin' in owner) {
    const module = await owner.plugin.commands!.load()
    module.register(program, session, word)
    return
  }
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
  await addPluginSummaries(program, session)
}

/** Imports the configured plugins, built-in ones first. The plugin contract requires this to be cheap. */
async function loadPlugins({ host, settings }: Session): Promise<Loaded[]> {
  const { loadPlugin } = await import('../host/index.ts')
  const { plugins, dataDir } = await settings()
  return Promise.all(
    Object.keys(plugins).map(async (name): Promise<Loaded> => {
      try {
        return {
          name,
          plugin: await loadPlugin(name, { builtIn: host.builtInPlugins, searchDirs: [dataDir, process.cwd()] }),
        }
      } catch (error) {
        return { name, error: asRoostError(error) }
      }
    }),
  )
}

function addSummaries(program: Command, plugin: Plugin): void {
  for (const [word, description] of Object.entries(plugin.commands?.words ?? {}))
    program.command(word).description(description)
}
