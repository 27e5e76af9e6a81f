/** What the checks of a configuration need to know about plugins. Packages are also looked for in `dataDir`. */
export interface PluginCatalog {
  readonly builtIn: readonly string[]
  /** Checks whether a plugin is built in or installed, without running its code. */
  has(name: string, dataDir: string): Promise<boolean>
  /** Returns a plugin's `settings`, or undefined if it declares none or fails to load. */
  keysOf(name: string, dataDir?: string): Promise<readonly string[] | undefined>
}

/** Lists the paths of the built-in plugins and of their settings. */
export async function builtInPaths(catalog: PluginCatalog): Promise<string[][]> {
  const pathsOf = async (name: string): Promise<string[][]> => [
    ['plugins', name],
    ...((await catalog.keysOf(name)) ?? []).map((key) => ['plugins', name, ...key.split('.')]),
  ]
  return (await Promise.all(catalog.builtIn.map(pathsOf))).flat()
}
