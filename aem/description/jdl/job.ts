import { posix } from 'node:path'
import {
  conjunctsOf,
  formatExpression,
  isExpressionEqual,
  isList,
  nearest,
  parseExpression,
  referencedNames,
  resolvedName,
} from '../../../overlay/index.ts'
import { EXTENSION_ATTRIBUTE, readExtensionFields } from '../extension-fields.ts'
import type { Draft, Origin } from '../draft.ts'
import { requireOneHost } from '../mpi.ts'
import { readCommand, readOutputs } from './command.ts'
import { readData, readDestination } from './data.ts'
import type { JobAd } from './job-ad.ts'
import { Parameters } from './parameters.ts'

/** Attributes that need storage elements or other services that roost does not have. */
const REFUSED: Readonly<Record<string, string>> = {
  OutputData: 'storage elements are not supported; use `OutputSandboxBaseDestURI`',
  OutputSE: 'storage elements are not supported; use `OutputSandboxBaseDestURI`',
  OutputSandboxDestURI: 'per-file destinations are not supported; use `OutputSandboxBaseDestURI` or `roost get`',
  InputSandboxDestFileName: 'renaming input files is not supported',
  WholeNodes: 'exclusive use of a node is not supported',
}

/** Attributes that are ignored with a warning, because they do not change what the job computes. */
const NOTES: Readonly<Record<string, string>> = {
  DataAccessProtocol: 'ignored; volume files are staged before the job starts',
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
  ...Object.keys(REFUSED),
  ...Object.keys(NOTES),
]

const JOB_TYPES = ['normal', 'parametric', 'mpich', 'mpi', 'interactive']

/** Translates one job. `name` is its node name in a DAG. */
export function readJob(ad: JobAd, draft: Draft, name?: string): void {
  for (const [refused, why] of Object.entries(REFUSED)) {
    const value = ad.value(refused)
    const isEmpty = value === undefined || value === false || (isList(value) && value.length === 0)
    if (!isEmpty) throw draft.unsupported(ad.origin(refused), why)
  }
  const types = readTypes(ad, draft)
  const parameters = types.has('parametric') ? Parameters.read(ad, draft) : Parameters.NONE
  const given = name ?? ad.text('NodeName') ?? ad.text('JobName')
  draft.set(
    ['name'],
    given ?? posix.basename(ad.text('Executable') ?? ''),
    ad.origin(given ? 'NodeName' : 'Executable'),
  )
  const launcher = readResources(ad, draft, types.has('mpich') || types.has('mpi'))
  draft.set(['run'], readCommand(ad, { draft, parameters, launcher }), ad.origin('Executable'))
  readData(ad, { draft, parameters })
  readOutputs(ad, { draft, parameters })
  readDestination(ad, { draft, parameters })
  readNodeSelection(ad, draft, parameters)
  const retries = ad.has('RetryCount') ? 'RetryCount' : 'DefaultNodeRetryCount'
  if (ad.has(retries)) draft.set(['retry', 'node-loss'], ad.integer(retries), ad.origin(retries))
  const beyond = ad.text(EXTENSION_ATTRIBUTE)
  if (beyond !== undefined) readExtensionFields(beyond, draft, ad.origin(EXTENSION_ATTRIBUTE))
  if (launcher !== undefined) requireOneHost(draft, ad.origin('JobType'))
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

/** Sets the core count. For an MPI job, returns the command that starts its processes, all on one node. */
function readResources(ad: JobAd, draft: Draft, isMpi: boolean): string | undefined {
  const name = ad.has('CPUNumber') ? 'CPUNumber' : 'NodeNumber'
  const [count, hosts] = [ad.integer(name), ad.integer('HostNumber')]
  const origin = ad.origin(name)
  if (hosts !== undefined && hosts !== 1) throw draft.unsupported(ad.origin('HostNumber'), 'only one host is supported')
  if (isMpi && count === undefined) throw draft.fault(origin, 'an MPI job must give its number of processes')
  if (count === undefined) return undefined
  if (!isMpi && name === 'NodeNumber') draft.note(origin, 'ignored unless JobType is "mpich"')
  else draft.set(['cores'], count, origin)
  if (!isMpi) return undefined
  draft.require('member("mpi", Software)', ad.origin('JobType'))
  return `mpirun -np ${count}`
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
