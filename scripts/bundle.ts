// Bundles roost into dist/, unless dist/ already holds a build of the same sources. Node.js takes about 1 ms to load a
// module, and unbundled a command loads hundreds and a daemon thousands. The CLI, the client and the plugin contract
// are one build, so that they share one `RoostError` class. With --web, only the web console and the Python wheel
// are built. Otherwise the npm package roost-discovery is also written to dist/packages.
import { readdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build, type BuildOptions, type OutputChunk, type Plugin } from 'rolldown'
import { COMMIT_FILE, findCommit } from './build/commit.ts'
import {
  buildDiscoveryPackage,
  DISCOVERY_BUNDLE,
  DISCOVERY_ENTRY,
  noteDiscoveryBundle,
} from './build/discovery-package.ts'
import { inlineScripts } from './build/inline-scripts.ts'
import { collectLicences } from './build/licences.ts'
import { buildIfStale, hashFiles } from './build/stamp.ts'
import { asCachedScript, directBuiltIns, inAscii, withoutBareImports } from './build/startup-plugins.ts'
import { buildVendor, importsFromVendor, PACKAGE_FILES, vendoredImports } from './build/vendor.ts'
import { buildWeb } from './build/web.ts'
import { buildWheel } from './build/wheel.ts'

/** Top-level entries that the Node.js bundle never reads. A change to any other entry makes it stale. */
const NOT_SOURCES = /^(\..*|.*\.(md|tgz)|bench|dist|docs|examples|node_modules|clients|sdk|test)$/

/** Small packages that commands need. They go into roost's own chunks instead of dist/vendor/. */
const INLINED = ['commander', 'cborg', 'multiformats/bases/base58', 'uint8arrays/compare', 'uint8arrays/equals']

/** The helpers for lowered syntax, which the bundler supplies itself. */
const SYNTAX_HELPERS = '@oxc-project'

/**
 * The modules that `roost run` imports lazily. They and their dependencies become one chunk, which also covers most
 * other commands.
 */
const COMMAND_ENTRIES = [
  'node/main.ts',
  'node/cli/index.ts',
  'node/host/index.ts',
  'node/client/index.ts',
  'node/keys/index.ts',
  'aem/index.ts',
  'xfs/index.ts',
  'plugins/monitor/index.ts',
  'plugins/sharing/index.ts',
  'plugins/fleet/index.ts',
  'aem/commands/index.ts',
  'aem/commands/launch/run.ts',
  'aem/client/statement.ts',
]

const OPTIONS = {
  input: { roost: 'roost.ts', client: 'client.ts', sim: 'sim/library.ts', contract: 'overlay/contract/index.ts' },
  platform: 'node',
  // Programs may import the client on Node.js 20, which cannot parse `using`.
  transform: { target: 'es2024' },
  external: (id, importer) =>
    importer !== undefined && /^[^./]/.test(id) && !INLINED.includes(id) && !id.includes(SYNTAX_HELPERS),
  // roost's modules have no side effects on import, so unused re-exports can be dropped.
  treeshake: { moduleSideEffects: (id) => id === 'reflect-metadata' || id.includes('/node_modules/') },
  checks: { ineffectiveDynamicImport: false },
  plugins: [inlineScripts, withoutBareImports, directBuiltIns, inAscii],
  // Strip comments, because a process keeps all loaded source in memory.
  output: { dir: 'dist', comments: false },
} satisfies BuildOptions

const sources = readdirSync('.').filter((name) => !NOT_SOURCES.test(name))
await buildWheel()
await buildWeb()
if (!process.argv.includes('--web')) {
  await buildIfStale('dist/.stamps/bundle', hashFiles([...sources, 'clients/typescript', ...PACKAGE_FILES]), bundle)
  await buildDiscoveryPackage()
  writeFileSync(COMMIT_FILE, findCommit('.') ?? '')
}

/** Builds twice: the first pass finds the modules that `roost run` loads, and the second puts them in one chunk. */
async function bundle(): Promise<string[]> {
  const chunks = (await build({ ...OPTIONS, write: false })).output.filter((file) => file.type === 'chunk')
  const vendorFiles = await buildVendor(chunks.flatMap(({ code }) => vendoredImports(code)))
  const commandModules = modulesLoadedBy(COMMAND_ENTRIES, chunks)
  const group = { name: 'command', test: (id: string) => commandModules.has(id), includeDependenciesRecursively: false }
  const { output } = await build({
    ...OPTIONS,
    plugins: [...OPTIONS.plugins, importsFromVendor, asCachedScript],
    preserveEntrySignatures: 'allow-extension',
    output: { ...OPTIONS.output, codeSplitting: { groups: [group] } },
  })
  writeFileSync('dist/THIRD-PARTY-LICENSES', collectLicences(chunks))
  await buildLibrary('plugin.ts', 'dist/plugin.js', [importsFromVendor])
  // It runs on the application's libp2p, so its packages come from the application's node_modules.
  noteDiscoveryBundle(await buildLibrary(DISCOVERY_ENTRY, DISCOVERY_BUNDLE, []))
  return [
    ...output.map(({ fileName }) => join('dist', fileName)),
    'dist/plugin.js',
    DISCOVERY_BUNDLE,
    ...(await buildTestbed()),
    'dist/THIRD-PARTY-LICENSES',
    ...vendorFiles,
  ]
}

/** Builds an export as one file, which neither loads the CLI's chunks nor changes how they are split. */
async function buildLibrary(input: string, file: string, plugins: Plugin[]): Promise<OutputChunk> {
  const { output } = await build({
    ...OPTIONS,
    input,
    plugins,
    output: { file, comments: false, codeSplitting: false },
  })
  return output[0]
}

/** Builds the simulator's worker thread apart from the CLI. It is split, because it replaces the timers before it loads the rest. */
async function buildTestbed(): Promise<string[]> {
  const { output } = await build({
    ...OPTIONS,
    input: { testbed: 'testbed/worker.ts' },
    plugins: [inlineScripts, withoutBareImports, inAscii, importsFromVendor],
    output: { ...OPTIONS.output, chunkFileNames: 'testbed-[hash].js' },
  })
  return output.map(({ fileName }) => join('dist', fileName))
}

/** Returns all modules in the chunks that importing these entry points would load. */
function modulesLoadedBy(entries: readonly string[], chunks: readonly OutputChunk[]): Set<string> {
  const loaded = new Set(
    entries.map((facade) => {
      const chunk = chunks.find(({ facadeModuleId, moduleIds }) =>
        [facadeModuleId, ...moduleIds].includes(resolve(facade)),
      )
      if (!chunk) throw new Error(`${facade} is not in the bundle; update COMMAND_ENTRIES`)
      return chunk
    }),
  )
  for (const { code } of loaded)
    for (const chunk of chunks) if (code.includes(` from "./${chunk.fileName}"`)) loaded.add(chunk)
  return new Set([...loaded].flatMap(({ moduleIds }) => moduleIds))
}
