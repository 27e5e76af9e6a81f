import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { isVoName, RoostError, shape, type ShapeOf } from '../../overlay/index.ts'
import { contextDataRoots, chosenDaemonIn, hasGrid, makePrivateDirectory, writeFileAtomic } from '../data/index.ts'
import { defaultPaths, type Environment } from './paths.ts'

/**
 * A context is a name for one of the user's daemons, each of which is in one grid. The first context uses the usual
 * data directory. The list is in `contexts.json` in the configuration directory, which exists only once there are two.
 */

const CONTEXTS_COUNT_MAX = 256
const FIRST: Context = { name: 'default' }

const word: shape.Shape<string> = (value, path) => {
  if (typeof value === 'string' && isVoName(value)) return value
  throw shape.malformed(path, 'up to 40 letters, digits, `.`, `_` and `-`')
}
const contextShape = shape.record({
  name: word,
  /** The name of the context's directories, which survives a rename. Absent for the first context. */
  id: shape.optional(word),
  port: shape.optional(shape.integer(0, 65_535)),
})
const listShape = shape.record({ current: word, contexts: shape.list(contextShape, CONTEXTS_COUNT_MAX) })

export type Context = ShapeOf<typeof contextShape>
export type ContextList = ShapeOf<typeof listShape>

/** Reads the user's contexts. Throws `CONFIG_MALFORMED`. */
export function readContexts(env: Environment): ContextList {
  const file = fileOf(env)
  // As with config.yaml, a home that cannot be searched has no file. A service may inherit another user's HOME.
  if (!existsSync(file)) return { current: FIRST.name, contexts: [FIRST] }
  try {
    return listShape(JSON.parse(readFileSync(file, 'utf8').trim()), 'contexts')
  } catch (cause) {
    const { message } = cause as Error
    throw new RoostError('CONFIG_MALFORMED', `cannot read ${file}: ${message}`, {
      cause,
      file,
      hint: 'repair it; docs/reference/jobs.md#contexts shows its format',
    })
  }
}

/** Changes the user's contexts. `change` receives the list as it is on disk now. */
export async function changeContexts(
  env: Environment,
  change: (list: ContextList) => Partial<ContextList>,
): Promise<void> {
  await makePrivateDirectory(dirname(fileOf(env)))
  const list = readContexts(env)
  const changed = listShape({ ...list, ...change(list) }, 'contexts')
  await writeFileAtomic(fileOf(env), `${JSON.stringify(changed, undefined, 2)}\n`)
}

/**
 * Returns the context to use, or undefined for a data directory or dev grid that is none. In order of precedence:
 * `--data`, `--context`, `ROOST_DATA`, `ROOST_CONTEXT`, `ROOST_DEV_DIR` and the current context.
 */
export function selectContext(
  flags: { readonly data?: string | undefined; readonly context?: string | undefined },
  env: Environment,
): Context | undefined {
  const data = flags.data ?? (flags.context === undefined ? env['ROOST_DATA'] : undefined)
  if (data) {
    if (dirname(resolve(data)) !== contextDataRoots(env)[1]) return undefined
    return readContexts(env).contexts.find((context) => contextDataDir(context, env) === resolve(data))
  }
  const name = flags.context ?? (env['ROOST_CONTEXT'] || undefined)
  if (name === undefined && env['ROOST_DEV_DIR']) return undefined
  return requireContext(name ?? readContexts(env).current, env)
}

/** Finds a context by its name or, failing that, by the name of its grid. */
export function findContext(name: string, env: Environment): Context | undefined {
  const { contexts } = readContexts(env)
  const named = contexts.find((context) => context.name === name)
  if (named) return named
  const [match, other] = contexts.filter((context) => gridIn(contextDataDir(context, env))?.name === name)
  return other ? undefined : match
}

export function requireContext(name: string, env: Environment): Context {
  const context = findContext(name, env)
  if (context) return context
  const names = readContexts(env).contexts.map((known) => known.name)
  throw new RoostError('CONTEXT_NOT_FOUND', `there is no context named ${JSON.stringify(name)}`, {
    hint: `${name === env['ROOST_CONTEXT'] ? 'set ROOST_CONTEXT to' : 'use'} one of: ${names.join(', ')}`,
  })
}

/** Throws unless a name is valid and unused. */
export function requireFreeName(name: string, { contexts }: ContextList): void {
  if (!isVoName(name))
    throw new RoostError('USAGE', `invalid context name ${JSON.stringify(name)}`, {
      hint: 'use up to 40 letters, digits, `.`, `_` and `-`, starting with a letter or digit',
    })
  if (contexts.some((context) => context.name === name))
    throw new RoostError('CONFLICT', `a context named ${name} already exists`, { hint: 'choose another name' })
}

/** Returns a context's data directory. For the first context, the `data` setting can override it. */
export function contextDataDir({ id }: Context, env: Environment): string {
  return id === undefined ? defaultPaths(env).dataDir : join(contextDataRoots(env)[1], id)
}

/** Returns the grid that a data directory belongs to, unverified. Damaged credentials are left to the daemon to report. */
export function gridIn(dataDir: string): { readonly name: string; readonly fingerprint: string } | undefined {
  if (!hasGrid(dataDir)) return chosenDaemonIn(dataDir)?.grid
  // Loaded on demand, because every command imports this module.
  const { X509Certificate } = process.getBuiltinModule('node:crypto')
  try {
    const { subject, subjectAltName = '' } = new X509Certificate(readFileSync(join(dataDir, 'vo', 'authority.crt')))
    return { name: /^CN=(.*)$/m.exec(subject)?.[1] ?? '', fingerprint: subjectAltName.slice(-64) }
  } catch {
    return undefined
  }
}

function fileOf(env: Environment): string {
  return join(defaultPaths(env).userDir, 'contexts.json')
}
