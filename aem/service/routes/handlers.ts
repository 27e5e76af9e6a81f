import type { Context } from 'hono'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError, type NamedQueue } from '../../../overlay/index.ts'
import type { StepService } from '../../execution/index.ts'
import type { NoticeSender } from '../../notices/index.ts'
import { isJobId, parseUnitId, splitElement, type SiteMappings } from '../../protocol/index.ts'
import type {
  ApiRequest,
  EventApi,
  InJobApi,
  JobApi,
  LocalUnitApi,
  SealedJobs,
  SubmitApi,
  UnitApi,
  UsageAccounts,
  TopSampler,
  JobExplainer,
  Prospects,
} from '../api/index.ts'
import type { FolderService } from '../folders/index.ts'
import { pushed, STATEMENT_HEADER, VIEWER_HEADER, type Job } from '../http/index.ts'
import type { InputKeeper, KeptJobs } from '../keepers/index.ts'
import type { InputReader, SubmitterFiles } from '../staging/index.ts'
import type { BackEnd, GpuMonitor, JobTrials } from '../../execution/index.ts'
import type { ChildApi } from '../children/index.ts'
import type { NodeIsolation } from '../isolation/index.ts'
import type { UnitReach } from '../reach/index.ts'
import type { ResultService } from '../results/index.ts'
import type { LazySavedFiles } from '../resume/index.ts'

/** The services that handle the job routes. */
export interface RouteHandlers {
  readonly limits: { readonly statementBytesMax: number }
  readonly mappings: SiteMappings
  readonly namedQueues: () => readonly NamedQueue[]
  readonly submissions: SubmitApi
  readonly jobs: JobApi
  /** Completes a job that is about to be returned with what this node sees of its units. */
  readonly observed: (job: Job) => Job
  readonly sealed: SealedJobs
  readonly events: EventApi
  readonly folders: FolderService
  readonly inputKeeper: InputKeeper
  readonly inputReader: InputReader
  readonly keptJobs: KeptJobs
  readonly children: () => Promise<ChildApi>
  readonly inJob: InJobApi
  readonly units: UnitApi
  readonly localUnits: LocalUnitApi
  readonly results: ResultService
  readonly isolation: NodeIsolation
  readonly trials: JobTrials | undefined
  readonly gpus: GpuMonitor | undefined
  readonly explainer: JobExplainer
  readonly prospects: Prospects
  readonly accounts: UsageAccounts
  readonly watch: TopSampler
  readonly submitterFiles: SubmitterFiles
  readonly notices: NoticeSender
  readonly reach: UnitReach
  readonly launcher: Pick<BackEnd, 'ownsPort' | 'tryKerberos'>
  readonly steps: StepService
  readonly savedFiles: LazySavedFiles
}

type RouteContext = Context<RouteBindings>

export const requestOf = (context: RouteContext): ApiRequest => ({
  caller: context.env.caller,
  signal: context.req.raw.signal,
  statement: context.req.header(STATEMENT_HEADER),
  viewer: context.req.header(VIEWER_HEADER),
  markStale:
    context.req.method === 'GET' && context.env.caller.via !== 'peer' && context.req.query('stale') === 'true'
      ? () => context.header('roost-stale', 'true')
      : undefined,
})

export const stream = (context: RouteContext, type: string, body: ReadableStream<Uint8Array>) =>
  context.body(body, 200, { 'content-type': type }) as never

export const push = (context: RouteContext, lines: ReadableStream<Uint8Array>) => {
  const { type, body } = pushed(lines, context.req.header('accept'))
  return stream(context, type, body)
}

export const OCTETS = 'application/octet-stream'
export const NDJSON = 'application/x-ndjson'

/** Validates a job id or prefix, with an optional array index, and converts it to lower case. */
export function jobPrefix(text: string): string {
  const prefix = text.toLowerCase()
  const { submitted, element } = splitElement(prefix)
  if (!isJobId(submitted.padEnd(26, '0')) || !/^(?:_(?:0|[1-9]\d{0,6}))?$/.test(element))
    throw new RoostError('JOB_NOT_FOUND', `${JSON.stringify(text)} is not a valid job id`)
  return prefix
}

export function requireUnitId(text: string): string {
  if (!parseUnitId(text)) throw new RoostError('UNIT_NOT_FOUND', `${JSON.stringify(text)} is not a valid unit id`)
  return text
}
