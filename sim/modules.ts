/** Loads users' protocols and scenarios, and explains what is wrong with them. */
import { spawnSync } from 'node:child_process'
import { statSync } from 'node:fs'
import module from 'node:module'
import { resolve } from 'node:path'
import { shape, type Shape } from '../overlay/env/index.ts'
import { nearest, RoostError } from '../overlay/error/index.ts'
import { requireNode } from './old-node.ts'

const GUIDE_HINT = 'see docs/guides/simulator.md and examples/sim/ in the roost-grid package'
const IS_BUILT = import.meta.url.endsWith('.js')
const LIBRARY_URL = new URL(IS_BUILT ? 'sim.js' : 'library.ts', import.meta.url).href
/** The folders of roost's own code, as they appear in stack traces. */
const OWN_FOLDERS = ['.', '../overlay/'].map((folder) => new URL(folder, import.meta.url).pathname)

/** Splits `NAME:a=1:b=2` into the name and its assignments. */
export function splitParameters(text: string): { readonly name: string; readonly assignments: [string, string][] } {
  const [name = '', ...rest] = text.split(/:(?=[\w-]+=)/)
  return {
    name,
    assignments: rest.map((pair) => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]),
  }
}

/** Returns the file that a scenario argument or a value of `--protocol` names, or undefined for a built-in name. */
export function moduleFileOf(text: string): string | undefined {
  const { name } = splitParameters(text)
  return /\/|\.[cm]?[jt]s$/.test(name) ? name : undefined
}

/**
 * Runs a module and returns its default export, as validated by `define`. In the module, `roost-grid/sim` is the running
 * copy of roost, wherever that is installed. Throws `USAGE`.
 */
export function loadDefault<Definition>(file: string, define: (value: Definition) => Definition): Definition {
  requireNode(24, `loading ${file} by its path`)
  const hooks = module.registerHooks({
    resolve: (specifier, context, next) =>
      specifier === 'roost-grid/sim' ? { url: LIBRARY_URL, shortCircuit: true } : next(specifier, context),
  })
  try {
    if (!statSync(file, { throwIfNoEntry: false })?.isFile())
      throw new RoostError('USAGE', 'no such file', { hint: 'give the path of a .mjs, .js or .ts file' })
    const exported = module.createRequire(import.meta.url)(resolve(file)) as { readonly default?: Definition }
    if (exported.default === undefined)
      throw new RoostError('USAGE', 'it has no default export', {
        hint: 'add `export default defineProtocol({ ... })` or `export default defineScenario({ ... })`',
      })
    return define(exported.default)
  } catch (cause) {
    const hint = cause instanceof RoostError ? cause.hint : GUIDE_HINT
    throw new RoostError('USAGE', `cannot load ${file}: ${describeLoadFailure(cause, file)}`, { cause, file, hint })
  } finally {
    hooks.deregister()
  }
}

function describeLoadFailure(cause: unknown, file: string): string {
  if (cause instanceof RoostError) return cause.message
  if ((cause as NodeJS.ErrnoException | undefined)?.code === 'ERR_REQUIRE_ASYNC_MODULE')
    return 'top-level await is not supported; move it into a function'
  if (!(cause instanceof SyntaxError) || locationOf(cause) !== '') return describeThrown(cause)
  // Node.js prints the line of a module's syntax error, but does not put it in the exception.
  const { stderr } = spawnSync(process.execPath, ['--check', resolve(file)], { encoding: 'utf8' })
  const place = /^\/.*:\d+$/m.exec(stderr)?.[0]
  return place === undefined ? cause.message : `${cause.message}, at ${place}`
}

/** Returns an exception's message, with the place in the user's code where it arose. */
export function describeThrown(thrown: unknown): string {
  return `${thrown instanceof Error ? thrown.message : String(thrown)}${locationOf(thrown)}`
}

/** Returns `, at FILE:LINE` for the innermost stack frame outside roost and Node.js, or nothing if there is none. */
function locationOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) return ''
  // Test runners and reloaders add a query to a module's URL.
  const stack = thrown.stack?.replaceAll(/\?[^\s:]*(?=:\d)/g, '')
  const places = stack?.match(/(?<=^|file:\/\/|\(|at )\/[^\n()]+\.[cm]?[jt]s:\d+/gm) ?? []
  const place = places.find((each) => !OWN_FOLDERS.some((folder) => each.startsWith(folder)))
  return locationOf(thrown.cause) || (place === undefined ? '' : `, at ${place}`)
}

export const callable: Shape<unknown> = (value, path) => {
  if (typeof value !== 'function') throw shape.malformed(path, 'a function')
  return value
}

type Fields = Readonly<Record<string, Shape<unknown>>>

/** Checks an object from a user's code, which may be an instance of a class. Throws `USAGE`. */
export function checkFields(what: string, value: unknown, fields: Fields): void {
  try {
    if (value instanceof Promise) throw shape.malformed(what, 'an object, not a promise')
    if (typeof value !== 'object' || value === null) throw shape.malformed(what, 'an object')
    for (const [name, read] of Object.entries(fields)) read(Reflect.get(value, name), `${what}.${name}`)
  } catch (thrown) {
    throw new RoostError('USAGE', (thrown as Error).message, { hint: GUIDE_HINT })
  }
}

/** Checks an object from a user's code, and also refuses fields that are not listed. Throws `USAGE`. */
export function checkDefinition(what: string, value: object, fields: Fields): void {
  checkFields(what, value, fields)
  refuseUnknown(what, value, Object.keys(fields))
}

/** Throws `USAGE` if an object has a field that is not in `names`. */
export function refuseUnknown(what: string, value: object, names: readonly string[]): void {
  const unknown = Object.keys(value).find((name) => !names.includes(name))
  if (unknown === undefined) return
  const guess = nearest(unknown, names)
  throw new RoostError('USAGE', `${what}: unknown field "${unknown}"`, {
    hint: guess === undefined ? `the fields are ${names.join(', ')}` : `did you mean ${guess}?`,
  })
}
