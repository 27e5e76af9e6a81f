#!/usr/bin/env node
import { existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs'
// Use the default export: an old Node.js lacks the named exports, and would fail before the version check.
import module from 'node:module'
import { fileURLToPath } from 'node:url'

/**
 * The oldest supported Node.js. This entry point answers `--version` and checks the version before it loads any other
 * module.
 */
const NODE_MAJOR_MIN = 24

const args = process.argv.slice(2)
const isBuilt = import.meta.url.endsWith('.js')

// Fleet rollouts compare the whole output of `--version` with a version number, so the commit needs a flag.
if (args.length === 1 && args[0] === '--version') process.stdout.write(`${version()}\n`)
else if (args.length === 2 && args.includes('--version') && args.includes('--verbose'))
  process.stdout.write(`${version()} (commit ${commit() ?? 'unknown'})\n`)
else if (Number(process.versions.node.split('.')[0]) < NODE_MAJOR_MIN) refuseOldNode()
else await run()

function version(): string {
  const manifest = new URL(isBuilt ? '../package.json' : 'package.json', import.meta.url)
  return (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version
}

/** Returns the commit that the build has recorded. Sources that run directly have none. */
function commit(): string | undefined {
  const file = new URL('commit', import.meta.url)
  if (!isBuilt || !existsSync(file)) return undefined
  return readFileSync(file, 'utf8') || undefined
}

function refuseOldNode(): void {
  const command = isBuilt ? 'npx roost' : './roost'
  const hint = ['linux x64', 'linux arm64'].includes(`${process.platform} ${process.arch}`)
    ? `run \`${command} ${args.join(' ')}\` in the installation directory to use the bundled Node.js`
    : 'roost supports Linux on x86-64 and arm64, and bundles no Node.js for this system; install one to try it anyway'
  process.stderr.write(
    `roost: Node.js ${NODE_MAJOR_MIN} or newer is required, but this is ${process.versions.node} (NODE_TOO_OLD)\n${hint}\n`,
  )
  process.exitCode = 1
}

/**
 * Enables the compile cache in a private directory. The default directory belongs to whichever user created it first,
 * and its contents are executed.
 */
function enableCompileCache(): void {
  const uid = process.getuid!()
  const dir = `${process.env['TMPDIR'] || '/tmp'}/roost-code-${uid}`
  try {
    if (!lstatSync(dir, { throwIfNoEntry: false })) mkdirSync(dir, { mode: 0o700 })
    const found = lstatSync(dir)
    if (found.isDirectory() && found.uid === uid) module.enableCompileCache(dir)
  } catch {
    // Without the cache, start-up is only slightly slower.
  }
}

async function run(): Promise<void> {
  // A closed pipe, as in `roost nodes | head -1`, is not an error. A command that must clean up adds its own listener.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (process.stdout.listenerCount('error') === 1) process.exit(error.code === 'EPIPE' ? 0 : 1)
  })
  enableCompileCache()
  const [{ builtInPlugins }, { runCommandLine }] = await Promise.all([
    import('./node/main.ts'),
    import('./node/cli/index.ts'),
  ])
  const status = await runCommandLine(args, {
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    entry: fileURLToPath(import.meta.url),
    version: version(),
    builtInPlugins,
    runDaemon: async (options) => (await import('./node/main.ts')).runDaemon(options, version(), commit()),
    runSimulator: async (simArgs) =>
      (await import('./sim/index.ts')).runSimCommand(simArgs, {
        entry: fileURLToPath(import.meta.url),
        version: version(),
        loadCodec: () => import('./node/codec/index.ts'),
      }),
  })
  // Flush the output, then exit explicitly so that open handles cannot keep the process alive.
  await Promise.all(
    [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
  )
  process.exit(status)
}
