import { posix } from 'node:path'
import {
  conjunctsOf,
  formatExpression,
  isExpressionEqual,
  nearest,
  parseExpression,
  referencedNames,
  resolvedName,
} from '../../../overlay/index.ts'
import type { Mappings } from '../../protocol/index.ts'
import { EXTENSION_ATTRIBUTE, readExtensionFields } from '../extension-fields.ts'
import type { Draft, Origin } from '../draft.ts'
import { Locations } from '../locations.ts'
import { allocateProcesses, type Processes } from '../mpi.ts'
import { readCommand, readOutputs } from './command.ts'
import { readData, readDestinations } from './data.ts'
import type { JobAd } from './job-ad.ts'
import { Parameters } from './parameters.ts'

/** Attributes that are ignored with a warning, because they do not change what the job computes. */
const NOTES: Readonly<Record<string, string>> = {
  DataAccessProtocol: 'ignored; volume files are staged before the job starts',
  OutputSE: 'ignored; volumes choose where their files are stored',
  VirtualOrganisation: 'ignored; the job runs in the grid that it is submitted to',
  MyProxyServer: 'ignored; jobs do not need a proxy certificate',
  FuzzyRank: 'ignored; the node with the highest rank is always tried first',
  ShallowRetryCount: 'ignored; a job that has not started is retried on other nodes until its queue timeout',
  DefaultNodeShallowRetryCount: 'ignored; a job that has not started is retried on other nodes until its queue timeout',
  ExpiryTime: 'ignored; the job waits until it is cancelled (see `roost run --queue-timeout`)',
  PerusalFileEnable: 'ignored; use `roost exec` to inspect a running job',
}

const KNOWN = [
  ...['Arguments', 'CPUNumber', 'Environment', 'Executable', 'HostNumber', 'InputSandbox', 'JobType', 'NodeNumber'],
  ...[
    'InputSandboxBaseURI',
    'OutputSandbox',
    'OutputSandboxBaseDestURI',
    'InputData',
    'DataRequirements',
    'Parameters',
    'ParameterStart',
    'ParameterStep',
    'Rank',
    'Requirements',
    'RetryCount',
  ],
  ...['StdError', 'StdInput', 'StdOutput', 'Type'],
  ...['InputSandboxDestFileName', 'OutputData', 'OutputSandboxDestURI', 'SMPGranularity', 'WholeNodes'],
  ...Object.keys(NOTES),
]

const JOB_TYPES = ['normal', 'parametric', 'mpich', 'mpi', 'interactive']

/** Translates one job. `name` is its node name in a DAG. */
export function readJob(ad: JobAd, draft: Draft, mappings?: Mappings, name?: string): void {
  const locations = new Locations(draft, mappings)
  const types = readTypes(ad, draft)
  const parameters = types.has('parametric') ? Parameters.read(ad, draft) : Parameters.NONE
  const given = name ?? ad.text('NodeName') ?? ad.text('JobName')
  draft.set(
    ['name'],
    given ?? posix.basename(ad.text('Executable') ?? ''),
    ad.origin(given ? 'NodeName' : 'Executable'),
  )
  const isMpi = types.has('mpich') || types.has('mpi')
  const processes = readResources(ad, draft, isMpi)
  const launcher = isMpi && processes ? `mpirun -np ${processes.count}` : undefined
  draft.set(['run'], readCommand(ad, { draft, parameters, launcher, locations }), ad.origin('Executable'))
  readData(ad, { draft, parameters, locations })
  readOutputs(ad, { draft, parameters })
  readDestinations(ad, { draft, parameters, locations })
  readNodeSelection(ad, draft, parameters)
  const retries = ad.has('RetryCount') ? 'RetryCount' : 'DefaultNodeRetryCount'
  if (ad.has(retries)) draft.set(['retry', 'node-loss'], ad.integer(retries), ad.origin(retries))
  const beyond = ad.text(EXTENSION_ATTRIBUTE)
  if (beyond !== undefined) readExtensionFields(beyond, draft, ad.origin(EXTENSION_ATTRIBUTE))
  if (processes) allocateProcesses(draft, processes, ad.origin(ad.has('CPUNumber') ? 'CPUNumber' : 'NodeNumber'))
}

function readTypes(ad: JobAd, draft: Draft): ReadonlySet<string> {
  const types = ad.texts('JobType').map((type) => type.toLowerCase())
  const origin = ad.origin('JobType')
  const unknown = types.find((type) => !JOB_TYPES.includes(type))
  if (unknown !== undefined)
    throw draft.unsupported(origin, `unknown job type \`${unknown}\`; supported types are ${JOB_TYPES.join(', ')}`)
  if (types.includes('interactive'))
    draft.note(
      origin,
      'no terminal is opened; use `roost logs -f` to follow the output, or `roost exec` to enter the job',
    )
  return new Set(types)
}

/** Reads the numbers of CPUs and hosts. Returns the processes of an MPI or multi-host job. */
function readResources(ad: JobAd, draft: Draft, isMpi: boolean): Processes | undefined {
  const name = ad.has('CPUNumber') ? 'CPUNumber' : 'NodeNumber'
  const origin = ad.origin(name)
  const [total, hosts, perHost] = [name, 'HostNumber', 'SMPGranularity'].map((attribute) => {
    const value = ad.integer(attribute)
    if (value !== undefined && value < 1)
      throw draft.fault(ad.origin(attribute), 'expected a whole number of at least 1')
    return value
  })
  const wholeNodes = ad.value('WholeNodes') ?? false
  if (typeof wholeNodes !== 'boolean') throw draft.fault(ad.origin('WholeNodes'), 'expected true or false')
  if (wholeNodes) draft.set(['exclusive'], true, ad.origin('WholeNodes'))
  if (isMpi) draft.require('member("mpi", Software)', ad.origin('JobType'))
  if (hosts !== undefined) draft.set(['nodes'], hosts, ad.origin('HostNumber'))
  if (hosts !== undefined) return { count: total ?? hosts * (perHost ?? 1) }
  if (perHost !== undefined) return { count: total ?? perHost, perHost }
  if (isMpi && total === undefined) throw draft.fault(origin, 'an MPI job must give its number of processes')
  if (total === undefined) return undefined
  if (isMpi) return { count: total }
  if (name === 'NodeNumber') draft.note(origin, 'ignored unless JobType is "mpich"')
  else draft.set(['cores'], total, origin)
  return undefined
}

function readNodeSelection(ad: JobAd, draft: Draft, parameters: Parameters): void {
  for (const name of ['Requirements', 'Rank']) {
    const written = ad.condition(name)
    if (written === undefined) continue
    const expression = name === 'Rank' ? written : withoutProductionCheck(written)
    const origin = ad.origin(name)
    if (parameters.isIn(expression)) throw draft.unsupported(origin, '`_PARAM_` is not supported in this attribute')
    noteUnknown(expression, draft, origin)
    if (name === 'Rank') draft.set(['rank'], expression, origin)
    else draft.require(expression, origin)
  }
}

/**
 * Removes the customary `GlueCEStateStatus == "Production"` condition. Nodes out of production accept no jobs anyway,
 * and a condition on a dynamic attribute would keep the job from waiting in node queues.
 */
function withoutProductionCheck(requirements: string): string {
  const conditions = conjunctsOf(parseExpression(requirements)).map(({ written }) => written)
  const others = conditions.filter((condition) => !isExpressionEqual(condition, IN_PRODUCTION))
  if (others.length === conditions.length) return requirements
  return others.length === 0 ? 'true' : others.map((other) => `(${formatExpression(other)})`).join(' && ')
}

const IN_PRODUCTION = parseExpression('other.GlueCEStateStatus == "Production"')

/** Warns about GLUE attributes that nodes do not provide. An operator can still define them as labels. */
function noteUnknown(expression: string, draft: Draft, origin: Origin): void {
  const referenced = referencedNames(parseExpression(expression))
  for (const name of new Set(expression.match(/\bGlue\w+/gi)))
    if (referenced.has(name.toLowerCase()) && resolvedName(name) === name)
      draft.note(origin, `\`${name}\` is undefined unless a node has a label with this name`)
}

/** How many ignored attributes get their own warning. Ads written by a broker have about 20. */
const IGNORED_NOTES_MAX = 50

/** Warns about the attributes that were not read. */
export function noteIgnored(ad: JobAd, draft: Draft): void {
  const others = ad.others()
  const [first] = others.slice(IGNORED_NOTES_MAX)
  if (first !== undefined)
    draft.note(ad.origin(first), `ignored, like those after it (${others.length - IGNORED_NOTES_MAX} attributes)`)
  for (const name of others.slice(0, IGNORED_NOTES_MAX)) {
    const origin = ad.origin(name)
    const known = Object.keys(NOTES).find((one) => one.toLowerCase() === name.toLowerCase())
    const guess = nearest(name, KNOWN)
    if (known !== undefined) draft.note(origin, NOTES[known]!)
    else if (KNOWN.some((one) => one.toLowerCase() === name.toLowerCase()))
      draft.note(origin, 'ignored; it is overridden or does not apply to this type of job')
    else draft.note(origin, `unknown attribute, ignored${guess === undefined ? '' : `; did you mean \`${guess}\`?`}`)
  }
}
