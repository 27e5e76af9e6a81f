import { existsSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Log, ManagedConfiguration, Management } from '../../overlay/contract/index.ts'
import { checkAttributes } from '../../overlay/index.ts'
import { changedSettings, type Settings } from '../config/index.ts'
import { makePrivateDirectory, writeFileAtomic } from '../data/index.ts'
import type { BuiltInPlugins, PluginHost } from '../host/index.ts'
import type { DaemonOptions } from './options.ts'
import type { Reloader } from './reload.ts'
import type { SelfDescription } from './self-description.ts'

export interface ManagedFile {
  readonly plugin: string
  readonly path: string
}

/** Returns the built-in plugin that manages the daemon's configuration, and where that is stored. */
export async function findManagedFile(dataDir: string, plugins: BuiltInPlugins): Promise<ManagedFile | undefined> {
  for (const load of Object.values(plugins)) {
    const { name, data } = await load()
    if (data?.managedConfiguration)
      return { plugin: name, path: join(dataDir, 'plugins', name, data.managedConfiguration) }
  }
  return undefined
}

/** Adds the stored managed configuration to a daemon's options. A damaged one must not keep the daemon from starting. */
export async function withManaged(
  options: DaemonOptions,
  source: ManagedFile | undefined,
  log: Log,
): Promise<DaemonOptions> {
  if (options.isClient || !source || !options.plugins[source.plugin] || !existsSync(source.path)) return options
  const file = source.path
  try {
    const managed = JSON.parse(readFileSync(file, 'utf8')) as ManagedConfiguration
    checkAttributes({ ...managed.labels, Software: managed.software ?? [] })
    const initial = await options.configuration.read(managed)
    return { ...options, ...initial, configuration: { ...options.configuration, initial } }
  } catch (error) {
    log.warn({ error, file }, "ignoring the fleet profile's settings until the next rollout")
    return options
  }
}

interface ManagedParts extends Pick<Management, 'dataDir' | 'restart'> {
  /** The path of the `ManagedFile`. */
  readonly file: string
  readonly reloader: Reloader
  readonly self: SelfDescription
  plugins(): Promise<PluginHost>
}

export function daemonManagement({ dataDir, file, restart, reloader, self, plugins }: ManagedParts): Management {
  const entry = process.argv[1] ?? ''
  const installedAtMs = (): number | undefined => statSync(entry, { throwIfNoEntry: false })?.ctimeMs
  const [initial, initialInstalledAtMs] = [reloader.settings, installedAtMs()]
  const current = (): ManagedConfiguration => reloader.settings.managed ?? {}
  const pluginSettings = ({ managed }: Settings): unknown => managed?.settings?.['plugins']
  return {
    dataDir,
    home: dirname(entry.endsWith('.js') ? dirname(entry) : entry),
    current,
    async configure(managed) {
      const before = current()
      await makePrivateDirectory(dirname(file))
      await reloader.manage(managed)
      await writeFileAtomic(file, JSON.stringify(managed)).catch(async (error: unknown) => {
        await reloader.manage(before)
        throw error
      })
    },
    overridden() {
      const effective = new Map(Object.entries(self.labels()).map(([name, value]) => [name.toLowerCase(), value]))
      const labels = Object.entries(current().labels ?? {})
        .filter(([name, value]) => !isDeepStrictEqual(effective.get(name.toLowerCase()), value))
        .map(([name]) => `labels.${name}`)
      return [...labels, ...(reloader.settings.overridden ?? [])]
    },
    ownAttributes: () => self.unmanaged(),
    needsRestart: () =>
      !isDeepStrictEqual(pluginSettings(initial), pluginSettings(reloader.settings)) &&
      changedSettings(initial, reloader.settings).some((key) => key.startsWith('plugins.')),
    isReplaced: () => installedAtMs() !== initialInstalledAtMs,
    pluginErrors: async () =>
      (await plugins()).states().flatMap(({ name, error }) => (error ? `plugin ${name} failed: ${error.message}` : [])),
    restart,
  }
}
