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
import { BEYOND_ATTRIBUTE, readBeyond } from '../extension-fields.ts'
import type { Draft, Origin } from '../draft.ts'
import { readCommand, readOutputs } from './command.ts'
import { readData, readDestination } from './data.ts'
import type { JobAd } from './job-ad.ts'
import { Parameters } from './parameters.ts'

/** What would need files on storage elements, or services that are not here. */
const REFUSED: Readonly<Record<string, string>> = {
  OutputData: 'output is not stored anywhere else yet',
  OutputSE: 'output is not stored anywhere else yet',
  OutputSandboxDestURI: 'output is not sent anywhere: `roost get` fetches it',
  InputSandboxDestFileName: 'files keep their names',
  WholeNodes: 'a whole node cannot be had',
}

/** What changes nothing but what is told, counted, or tried. */
const NOTES: Readonly<Record<string, string>> = {
  DataAccessProtocol: 'files of volumes are there when the job begins',
  VirtualOrganisation: 'the job runs in the grid that it is submitted to',
  MyProxyServer: 'a job needs no proxy of yours',
  FuzzyRank: 'the node with the highest rank comes first, always',
  ShallowRetryCount: 'a job that was not started is tried elsewhere for as long as it may wait',
  DefaultNodeShallowRetryCount: 'a job that was not started is tried elsewhere for as long as it may wait',
  ExpiryTime: 'a job waits until it is cancelled: `roost run --queue-timeout`',
  PerusalFileEnable: '`roost exec` looks into a running job',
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

/** The fields of one job; `name` is what others of the file call it. */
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
  const launcher = readRoom(ad, draft, types.has('mpich') || types.has('mpi'))
  draft.set(['run'], readCommand(ad, { draft, parameters, launcher }), ad.origin('Executable'))
  readData(ad, { draft, parameters })
  readOutputs(ad, { draft, parameters })
  readDestination(ad, { draft, parameters })
  readChoice(ad, draft, parameters)
  const retries = ad.has('RetryCount') ? 'RetryCount' : 'DefaultNodeRetryCount'
  if (ad.has(retries)) draft.set(['retry', 'node-loss'], ad.integer(retries), ad.origin(retries))
  const beyond = ad.text(BEYOND_ATTRIBUTE)
  if (beyond !== undefined) readBeyond(beyond, draft, ad.origin(BEYOND_ATTRIBUTE))
}

function readTypes(ad: JobAd, draft: Draft): ReadonlySet<string> {
  const types = ad.texts('JobType').map((type) => type.toLowerCase())
  const origin = ad.origin('JobType')
  const unknown = types.find((type) => !JOB_TYPES.includes(type))
  if (unknown !== undefined)
    throw draft.unsupported(origin, `\`${unknown}\` is not known; these are: ${JOB_TYPES.join(', ')}`)
  if (types.includes('interactive'))
    draft.note(origin, 'no terminal is opened: `roost logs -f` shows the output, `roost exec` goes there')
  return new Set(types)
}

/** What starts the processes of an MPI job, all on one node. */
function readRoom(ad: JobAd, draft: Draft, isMpi: boolean): string | undefined {
  const name = ad.has('CPUNumber') ? 'CPUNumber' : 'NodeNumber'
  const [count, hosts] = [ad.integer(name), ad.integer('HostNumber')]
  const origin = ad.origin(name)
  if (hosts !== undefined && hosts !== 1)
    throw draft.unsupported(ad.origin('HostNumber'), 'all processes are on one node')
  if (isMpi && count === undefined) throw draft.fault(origin, 'a job of several processes says how many')
  if (count === undefined) return undefined
  if (!isMpi && name === 'NodeNumber') draft.note(origin, 'it counts for JobType "mpich" alone')
  else draft.set(['cores'], count, origin)
  if (!isMpi) return undefined
  draft.require('member("mpi", Software)', ad.origin('JobType'))
  return `mpirun -np ${count}`
}

function readChoice(ad: JobAd, draft: Draft, parameters: Parameters): void {
  for (const name of ['Requirements', 'Rank']) {
    const written = ad.condition(name)
    if (written === undefined) continue
    const expression = name === 'Rank' ? written : beyondProduction(written)
    const origin = ad.origin(name)
    if (parameters.isIn(expression)) throw draft.unsupported(origin, 'it is the same for all parameters')
    noteUnknown(expression, draft, origin)
    if (name === 'Rank') draft.set(['rank'], expression, origin)
    else draft.require(expression, origin)
  }
}

/**
 * Every broker asked for computing elements in production. Nodes that are not take nothing anyway, and since their state is measured anew each
 * time a job that names it could not wait in their queues.
 */
function beyondProduction(requirements: string): string {
  const conditions = conjunctsOf(parseExpression(requirements)).map(({ written }) => written)
  const others = conditions.filter((condition) => !isExpressionEqual(condition, IN_PRODUCTION))
  if (others.length === conditions.length) return requirements
  return others.length === 0 ? 'true' : others.map((other) => `(${formatExpression(other)})`).join(' && ')
}

const IN_PRODUCTION = parseExpression('other.GlueCEStateStatus == "Production"')

/** What a computing element said of itself, and no node does; its operator may have given it a label of that name. */
function noteUnknown(expression: string, draft: Draft, origin: Origin): void {
  const referenced = referencedNames(parseExpression(expression))
  for (const name of new Set(expression.match(/\bGlue\w+/gi)))
    if (referenced.has(name.toLowerCase()) && resolvedName(name) === name)
      draft.note(origin, `\`${name}\` is undefined but where a node has a label of this name`)
}

/** Attributes that are told each by itself. Ads that a broker wrote have some twenty. */
const OTHERS_TOLD_MAX = 50

/** What the ad says beside, and nobody read. */
export function noteOthers(ad: JobAd, draft: Draft): void {
  const others = ad.others()
  const [first] = others.slice(OTHERS_TOLD_MAX)
  if (first !== undefined)
    draft.note(
      ad.origin(first),
      `nothing here reads it, nor what follows: ${others.length - OTHERS_TOLD_MAX} attributes`,
    )
  for (const name of others.slice(0, OTHERS_TOLD_MAX)) {
    const origin = ad.origin(name)
    const known = Object.keys(NOTES).find((one) => one.toLowerCase() === name.toLowerCase())
    const guess = nearest(name, KNOWN)
    if (known !== undefined) draft.note(origin, NOTES[known]!)
    else draft.note(origin, `nothing here reads it${guess === undefined ? '' : `; did you mean \`${guess}\`?`}`)
  }
}
