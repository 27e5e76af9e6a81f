import { posix } from 'node:path'
import { nearest } from '../../../overlay/index.ts'
import { LISTED_COUNT_MAX, indexesText } from '../../protocol/index.ts'
import { Draft, type Origin } from '../draft.ts'
import type { JobText, ReadOptions } from '../job-text.ts'
import { Locations } from '../locations.ts'
import { exportVariables } from '../script/index.ts'
import { mergeCommands, shapeOf } from './command.ts'
import { Launch } from './launch.ts'
import { CLUSTER, Macros, NODE, type Setting } from './macros.ts'
import { queuedJobs } from './queue.ts'
import { requestsOf, type Request } from './requests.ts'
import { queueStatements, type Reading } from './statements.ts'

/** A longer table of items travels as an input file, because a signed job is small. */
const INLINE_TABLE_CHARS_MAX = 8_000
/** Beyond this number of input files, the job names their directories instead. */
const NAMED_INPUTS_MAX = 100

/** Commands that cannot be ignored, because they change what runs or what counts as success. */
const REFUSED = /^(cron_\w+|noop_job|success_exit_code|remote_initialdir|(\+|my\.)(pre|post)cmd)$/i
/** Commands whose usual values describe what roost does anyway. */
const IMPLIED = /^(when_?to_?transfer_?output|stream_(output|error|input)|copy_to_spool)$/i
const COMMON =
  'arguments environment error executable getenv initialdir input output request_cpus request_disk request_gpus request_memory requirements should_transfer_files transfer_input_files transfer_output_files transfer_output_remaps'.split(
    ' ',
  )

/** Jobs that can share one array. Their process numbers become its indexes. */
interface Group {
  readonly executable: Setting
  readonly requests: readonly Request[]
  readonly getenv: Setting | undefined
  readonly atOnce: number | undefined
  readonly launches: Launch[]
  readonly indexes: number[]
}

/** Detects an HTCondor submit file: assignments with a `queue` statement, or with a program that is not quoted. */
export function isCondor(text: string): boolean {
  const first =
    text
      .split(/[\r\n]/)
      .map((line) => line.trim())
      .find((line) => /^[^#]/.test(line)) ?? ''
  if (!/^(\+?[\w.]+\s*@?=|if\s|include\s*:)/i.test(first)) return false
  const hasQueue = /^[ \t]*queue(?![ \t]*[=:])(\s|$)/im.test(text)
  // A script can assign to `executable` too, but a shell allows no space before the `=`.
  if (/^#(!(?!.*condor_submit)|PBS|BSUB|SBATCH|\$ -)/m.test(text)) return hasQueue && /^executable[ \t]+=/im.test(text)
  return hasQueue || /^[ \t]*executable[ \t]*=[ \t]*[\w$./][^";\n]*$/im.test(text)
}

/** Parses an HTCondor submit file. Its jobs become one array, or several if they differ in what they request. */
export function parseCondor(text: string, file: string, options: ReadOptions): readonly JobText[] {
  const { directory = '/submit', env = {}, files, args = [] } = options
  const source = { file, text }
  const draft = new Draft(source)
  const whole: Origin = { line: 1, column: 1, name: 'submit file' }
  const macros = new Macros(draft, { directory, env })
  for (const argument of args) {
    const [, name, value = ''] = /^(\+?[\w.]+)\s*=(.*)$/s.exec(argument) ?? []
    if (name === undefined) throw draft.fault(whole, `expected \`NAME=VALUE\` after the file name, got \`${argument}\``)
    macros.define(name, value, { ...whole, name })
  }
  const groups = draft.attempt(() => readGroups(source, { draft, macros, files, directory })) ?? []
  for (const origin of macros.unused()) reportUnused(origin, draft)
  draft.requireValid()
  if (groups.length === 0)
    throw draft.fault(whole, 'no job is queued', { hint: 'add a `queue` statement, or check that its items exist' })
  return groups.map((group, index) => translate(group, index === 0 ? draft : new Draft(source), options))
}

function readGroups(source: NonNullable<Origin['source']>, reading: Reading): Group[] {
  const { draft, macros } = reading
  const groups = new Map<string, Group>()
  const constants = Object.entries({
    cluster: CLUSTER,
    clusterid: CLUSTER,
    node: NODE,
    submit_file: source.file,
    jobid: '$(Cluster).$(Process)',
    islinux: 'true',
    iswindows: 'false',
  })
  let process = 0
  macros.live = new Map(constants)
  for (const statement of queueStatements(source, reading)) {
    for (const variables of queuedJobs(statement, reading)) {
      if (process === LISTED_COUNT_MAX)
        throw draft.fault(statement.origin, `a file can queue at most ${LISTED_COUNT_MAX} jobs`)
      macros.live = new Map([...constants, ['process', String(process)], ['procid', String(process)], ...variables])
      const requests = requestsOf(reading)
      const [executable, getenv, limit] = [
        macros.get('executable', 'shell'),
        macros.get('getenv'),
        macros.get('max_materialize'),
      ]
      if (!executable) throw draft.fault(statement.origin, 'expected an `executable` before this line')
      const launch = new Launch(reading, executable)
      // The other jobs would repeat the same problems.
      if (draft.hasProblems) return []
      const servers = [...launch.downloads, ...launch.uploads].map(({ uri }) => /^\w+:\/\/[^/]*/.exec(uri)?.[0])
      const key = JSON.stringify([
        requests.map(({ path, value }) => [path, value]),
        getenv?.value,
        servers,
        shapeOf(launch.command),
      ])
      const group = groups.get(key) ?? {
        executable,
        requests,
        getenv,
        atOnce: limit && macros.numberOf(limit),
        launches: [],
        indexes: [],
      }
      groups.set(key, group)
      group.launches.push(launch)
      group.indexes.push(process++)
    }
    macros.live = new Map(constants)
  }
  return [...groups.values()]
}

function reportUnused(origin: Origin, draft: Draft): void {
  const name = origin.name.toLowerCase()
  const guess = nearest(name, COMMON)
  if (REFUSED.test(name)) draft.report(draft.unsupported(origin, 'this command is not supported'))
  else if (name === 'log') draft.note(origin, 'no event log is written; use `roost job events`')
  else if (!IMPLIED.test(name))
    draft.note(origin, guess && guess !== name ? `ignored; did you mean \`${guess}\`?` : 'ignored')
}

function translate(
  { executable, requests, getenv, atOnce, launches, indexes }: Group,
  draft: Draft,
  options: ReadOptions,
): JobText {
  const { origin } = executable
  draft.setDefault(['name'], posix.basename(executable.value.split(/\s/)[0] ?? ''))
  draft.set(['stage', 'here'], true, origin)
  if (indexes.length > 1) draft.set(['array'], indexesText(indexes) + (atOnce ? `%${atOnce}` : ''), origin)
  for (const request of requests)
    if (request.path[0] === 'where') draft.attempt(() => draft.require(String(request.value), request.origin))
    else draft.set(request.path, request.value, request.origin)
  if (getenv) exportVariables(draft, selectedVariables(getenv.value, options), options, getenv.origin)
  stageFiles(launches, draft, options)
  const { table, run } = mergeCommands(
    launches.map(({ command }) => command),
    indexes,
  )
  const isInline = table.length <= INLINE_TABLE_CHARS_MAX || options.directory === undefined
  const name = `.condor-items-${indexes[0]}`
  if (!isInline) draft.addInput({ name, file: 'the queued items', bytes: Buffer.from(table) }, origin)
  draft.set(['run'], (isInline ? table : `. "$ROOST_SANDBOX/${name}"\n`) + run, origin)
  return { ...draft.finish(origin), hasUsedArguments: true }
}

/** Reads `getenv`: a boolean, or names that may contain `*` or start with `!`. */
function selectedVariables(value: string, { env = {}, original }: ReadOptions): Parameters<typeof exportVariables>[1] {
  const patterns = value.toLowerCase().split(/[\s,;]+/)
  const matches = (name: string, isNegated: boolean): boolean =>
    patterns.some(
      (one) => one.startsWith('!') === isNegated && posix.matchesGlob(name.toLowerCase(), one.replace('!', '')),
    )
  const known = new Set([...Object.keys({ ...env, ...original?.env }), ...(original?.secrets ?? [])])
  const names = [...known].filter((name) => matches(name, false) && !matches(name, true))
  return { all: /^(true|yes|t|1|\*)$/i.test(value), names: value === '*' ? [] : names, values: {} }
}

function stageFiles(launches: readonly Launch[], draft: Draft, { directory = '.', ...mappings }: ReadOptions): void {
  // Naming the inputs checks that they exist, and sends them even if .gitignore lists them.
  let inputs = new Map(launches.flatMap((launch) => launch.inputs.map(({ value, origin }) => [value, origin] as const)))
  while (inputs.size > NAMED_INPUTS_MAX) {
    const depth = Math.max(...new Set([...inputs.keys()].map((path) => path.split('/').length)))
    const widen = (path: string): string =>
      depth > 1 ? path.split('/', depth - 1).join('/') : path.startsWith('*') ? '*' : `*${posix.extname(path)}`
    inputs = new Map([...inputs].map(([path, origin]) => [widen(path), origin]))
  }
  for (const [path, origin] of inputs) draft.addInput({ name: path, file: posix.join(directory, path) }, origin)
  const locations = new Locations(draft, mappings)
  for (const [list, method] of [
    ['downloads', 'fetch'],
    ['uploads', 'upload'],
  ] as const)
    for (const [position, { origin }] of (launches[0]?.[list] ?? []).entries()) {
      const transfers = launches.flatMap((launch) => launch[list][position] ?? [])
      draft.attempt(() =>
        locations[method](
          transfers.map(({ name }) => name),
          transfers.map(({ uri }) => locations.resolve(uri, origin)),
          origin,
        ),
      )
    }
}
