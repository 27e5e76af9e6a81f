import { execFile } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Command } from 'commander'
import type { Session } from '../../node/cli/session.ts'
import { fieldsOfSchema, fieldsOfValue, type Schema } from './json-fields.ts'
import { ENTRY_POINTS, locate, type Build } from './release.ts'
import { listCpp } from './sdk-surface.ts'

/** The public names that can be listed within this process, by the name of their recording. */
export const STATIC_SURFACE: Readonly<Record<string, (build: Build) => Promise<string[]> | string[]>> = {
  commands: listCommands,
  errors: listErrors,
  settings: listSettings,
  'source-names': listSourceNames,
  values: listValues,
  cpp: listCpp,
}

/** Lists what the package exports at run time. The type graph cannot tell a class from an export of only its type. */
async function listValues(build: Build): Promise<string[]> {
  const entries: string[] = []
  for (const [specifier, file] of Object.entries(ENTRY_POINTS))
    entries.push(...Object.keys(await import(locate(build, file))).map((name) => `${specifier} exports ${name}`))
  return entries
}

async function listCommands({ root }: Build): Promise<string[]> {
  const cli: typeof import('../../node/cli/program.ts') = await import(join(root, 'node/cli/program.ts'))
  const main: typeof import('../../node/main.ts') = await import(join(root, 'node/main.ts'))
  const session = { host: { version: '0' } } as Session
  const program = cli.createProgram(session)
  const pluginWords: string[] = []
  for (const loadPlugin of Object.values(main.builtInPlugins)) {
    const { name, commands } = await loadPlugin()
    pluginWords.push(...Object.keys(commands?.words ?? {}).map((word) => `plugin ${name} handles ${word}`))
    const module = await commands?.load()
    module?.register(program, session)
  }
  return [...pluginWords, ...describeCommand(program, 'roost')]
}

/** Lists what a command and its subcommands accept. Arguments go by position, because their names are only help text. */
export function* describeCommand(command: Command, path: string): Generator<string> {
  yield path
  const args = command.registeredArguments
  for (let count = args.filter((arg) => arg.required).length; count <= args.length; count++)
    yield `${path} accepts ${count} argument(s)`
  if (args.at(-1)?.variadic) yield `${path} accepts further arguments`
  for (const option of command.options) {
    const flag = `${path} ${option.long}`
    if (option.required || option.optional) yield `${flag} VALUE`
    if (!option.required) yield flag
    if (option.short) yield `${flag} is also ${option.short}`
    if (typeof option.defaultValue === 'string') yield `${flag} defaults to ${option.defaultValue}`
    for (const choice of option.argChoices ?? []) yield `${flag} ${choice}`
  }
  if (!command.options.some((option) => option.mandatory)) yield `${path} requires no flag`
  for (const child of command.commands)
    for (const name of [child.name(), ...child.aliases()]) yield* describeCommand(child, `${path} ${name}`)
}

async function listErrors(build: Build): Promise<string[]> {
  const overlay: typeof import('../../overlay/index.ts') = await import(locate(build, 'overlay/index.ts'))
  const http: { httpStatus(code: string): number } = await import(locate(build, 'node/api/http-status.ts'))
  return Object.entries(overlay.ERROR_CODES).map(
    ([code, { exit }]) => `${code} exit ${exit}, HTTP ${http.httpStatus(code)}`,
  )
}

async function listSettings(build: Build): Promise<string[]> {
  const { root } = build
  const keys: typeof import('../../node/config/keys.ts') = await import(join(root, 'node/config/keys.ts'))
  const config: typeof import('../../node/config/schema.ts') = await import(join(root, 'node/config/schema.ts'))
  // test/docs/job-schema.test.ts checks that the job file parser accepts exactly the fields of this schema.
  const { jobSchema }: { jobSchema: Schema } = await import(join(root, 'scripts/job-schema.ts'))
  const main: typeof import('../../node/main.ts') = await import(join(root, 'node/main.ts'))
  const plugins = await Promise.all(Object.values(main.builtInPlugins).map((load) => load()))
  const profile: typeof import('../../plugins/fleet/profile/schema.ts') = await import(
    locate(build, 'plugins/fleet/profile/schema.ts')
  )
  const asInput = { io: 'input', unrepresentable: 'any' } as const
  return [
    ...plugins.flatMap(({ name, settings = [] }) => settings.map((key) => `plugins.${name}.${key}`)),
    ...fieldsOfSchema(profile.mergedSchema.toJSONSchema(asInput) as Schema, 'profile'),
    ...fieldsOfSchema(profile.documentSchema.toJSONSchema(asInput) as Schema, 'profile'),
    ...Object.entries(keys.SETTING_KEYS).flatMap(([key, { env, flag }]) =>
      [env, flag].filter(Boolean).map((source) => `${source} sets ${key}`),
    ),
    ...fieldsOfSchema(config.layerSchema.toJSONSchema(asInput) as Schema, 'config'),
    ...fieldsOfSchema(jobSchema, 'job'),
  ]
}

const NOT_SOURCES = ['bench', 'dist', 'docs', 'examples', 'node_modules', 'scripts', 'test']

const SOURCE_NAMES: Readonly<Record<string, RegExp>> = {
  variable: /\b(ROOST_[A-Z_]*[A-Z])\b/g,
  counter: /'((?:grid|gate|reach|relay|join|events|records|http|tunnels)_[a-z_]+)'/g,
  metric: /'(roost_[a-z_]*[a-z])'/g,
  marker: /'(roost[a-z/-]*\/\d)'/g,
  protocol: /['`](\/roost\/[a-z-]+\/\d[\d.]*)/g,
}

/**
 * Searches the source for names that no short run reveals in full: environment variables, protocol ids, and network
 * counters, which appear in `/metrics` only after their first event.
 */
async function listSourceNames({ root }: Build): Promise<string[]> {
  const code = globSync('*/**/*.{ts,sh,pl}', { cwd: root, exclude: NOT_SOURCES })
    .map((file) => readFileSync(join(root, file), 'utf8').replaceAll(/^\s*(\/\/|\/?\*|# ).*$/gm, ''))
    .join('\n')
  return Object.entries(SOURCE_NAMES).flatMap(([kind, pattern]) =>
    [...code.matchAll(pattern)].map(([, name]) => `${kind} ${name}`),
  )
}

/** A short run of every released scenario, with the flags that switch on optional sections of the report. */
const SIMULATIONS: readonly string[] = [
  'smoke --nodes 10',
  'overlay --nodes 6',
  'sampling --nodes 20 --cycles 3 --churn 0.05',
  'membership --nodes 10 --cycles 8 --kill 0.2@1',
  'selection --nodes 12 --cycles 3 --queries 5 --share 0.3 --attackers 0.1:push',
  'churn --nodes 10 --cycles 3 --queries 5 --share 0.3',
  'massacre --nodes 20 --cycles 15',
  'partition --nodes 8 --queries 5 --share 0.3',
  'flash-crowd --nodes 20 --cycles 8 --queries 5 --share 0.3',
  'swizzle --nodes 6 --queries 5 --share 0.3',
  'attack --nodes 20 --cycles 5',
  'replica --nodes 5 --cycles 6 --kill 0.3@3',
  'jobs --nodes 5 --cycles 3 --workload 10',
  'files --nodes 5 --cycles 1',
  'slow-stores --cycles 6',
  'lab-night --nodes 3',
]

/** Lists the simulator's flags and the fields of its reports. */
export async function listSimulator({ entry }: Build): Promise<string[]> {
  const sim = async (line: string): Promise<string> =>
    (await promisify(execFile)(process.execPath, [entry, 'sim', ...line.split(' ')])).stdout
  const entries: string[] = []
  for (const command of ['run', 'sweep'])
    for (const [, flag, value] of (await sim(`help ${command}`)).matchAll(/^ {2}(?:-\w, )?(--[a-z-]+)( <)?/gm))
      entries.push(`${command} ${flag}${value ? ' VALUE' : ''}`)
  entries.push(...fieldsOfValue(JSON.parse(await sim('list --json')), 'list $'))
  for (const line of SIMULATIONS) {
    const report = JSON.parse(await sim(`run ${line} --seed 1 --json`)) as { scenario: string }
    entries.push(...fieldsOfValue(report, `run ${report.scenario} $`))
  }
  return entries
}
