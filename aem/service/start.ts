import { join } from 'node:path'
import type { GridFiles, Host, RunningPlugin } from '../../overlay/contract/index.ts'
import { parseBytes, parseDurationMs, RoostError, type Attributes, type CallEnv } from '../../overlay/index.ts'
import { hostIn, ModuleCatalog, StepService, readSecrets, type BackEnd, type FetchInput } from '../execution/index.ts'
import { Notifier } from '../notices/index.ts'
import {
  REPLICATED_STATEMENT_BYTES_MAX,
  STATEMENT_BYTES_MAX,
  LogGroups,
  REPLICAS_COUNT_MAX,
  FILE_URL,
  isFinal,
  JobAgent,
  jobWire,
  LocalJobStore,
  publicEvent,
  submittedIdOf,
  JOB_FORMAT,
  JOB_FORMAT_ATTRIBUTE,
  VOLUMES_ATTRIBUTE,
  type Capacity,
  type JobPorts,
  type JobReply,
  type JobRequest,
} from '../protocol/index.ts'
import {
  CheckpointFiles,
  DiskArchive,
  InputFiles,
  JOB_RETENTION,
  openReplicationMarker,
  isFromFirstRelease,
  openDatabase,
  openControllerStore,
  openJobLogs,
  openUnitStore,
  NoticeCursorStore,
  UsageLedger,
  withArchive,
  withInputs,
} from '../store/index.ts'
import {
  EventApi,
  ExecSessions,
  InJobApi,
  JobApi,
  JobResolver,
  LocalUnitApi,
  SubmitApi,
  UnitApi,
  UsageAccounts,
  TopSampler,
  JobExplainer,
  type ApiDependencies,
} from './api/index.ts'
import { offerAttributes } from './attribute-offer.ts'
import { openBackEnd, usersOf } from './back-end.ts'
import { FolderService } from './folders/index.ts'
import { FitCheck } from './fit-check.ts'
import { expiredJobs, forgetOldJobs } from './forget-old-jobs.ts'
import { monitorGpus } from './gpus.ts'
import { checkWith, LogNotifier, originOf, keptForm, ReadAccess } from './http/index.ts'
import { checkJobRights } from './job-rights.ts'
import { ControllerClient, DirectoryPublisher, RemoteJobs, stepSender } from './peers/index.ts'
import { asRoutes, jobRoutes } from './routes/index.ts'
import {
  Checkpoints,
  jobInputs,
  PublishedOutputs,
  SandboxCopies,
  SandboxFiles,
  SubmitterFiles,
  replicateInputs,
} from './staging/index.ts'
import { UsageSync } from './usage-sync.ts'
import { DiskCipher } from '../secrets/index.ts'
import { ResultService, resultSettingsOf } from './results/index.ts'

/** Starts the job plugin by connecting `aem/protocol` to this machine's disks, processes and network. */
export async function startJobs(host: Host): Promise<RunningPlugin> {
  const { self, log, trust, dataDir } = host
  const copiesCount = copiesOf(host)
  const keep = keepOf(host)
  const resultSettings = resultSettingsOf(host)
  const files = host.service<GridFiles | undefined>('files')
  const isUpgraded = await isFromFirstRelease(dataDir)
  const database = await openDatabase(join(dataDir, 'database'))
  const cipher = new DiskCipher(host.runtime.crypto)
  const inputs = new InputFiles(join(dataDir, 'inputs'), cipher)
  const jobLogs = openJobLogs(database)
  const archive = new DiskArchive(database, {
    ageMaxMs: Math.max(JOB_RETENTION.ageMaxMs, keep.keepMs ?? 0),
    wallMs: () => host.runtime.wallMs,
    onError: (error) => log.warn({ error }, 'failed to trim the job archive'),
  })
  const localJobs = new LocalJobStore(
    withInputs(withArchive(jobLogs, archive), inputs),
    await openReplicationMarker(database),
  )
  const ledger = await UsageLedger.open(database)
  const cursorStore = await NoticeCursorStore.open(database, host.runtime)
  const mailCommand = mailCommandOf(host)
  const growth = new LogNotifier()
  const controllers: ControllerClient = new ControllerClient(host, (jobId, search) =>
    agent.findController(jobId, search),
  )
  const check = checkWith(trust)
  if (!localJobs.isClosed) await forgetOldJobs(localJobs, { wallMs: host.runtime.wallMs, log })

  const fetchInput: FetchInput = async (order, name, signal) => {
    const input = [...order.inputs, order.secrets, order.items?.input].find((file) => file?.name === name)!
    const { controller: origin, holders: replicas = [] } = order
    const path = `/jobs/${order.jobId}/inputs/${encodeURIComponent(name)}`
    return firstOf(new Set([agent.controllerOf(origin), origin, ...replicas]), async (node) => {
      if (node === self) return inputs.read(submittedIdOf(order.jobId), input)
      return (await controllers.ask(node, path, { signal })).body ?? new Blob([]).stream()
    })
  }
  const folders: FolderService = new FolderService({
    host,
    controllers,
    check,
    view: (jobId) => agent.view(jobId) ?? logGroups.view(jobId),
    controllerOf: (origin) => agent.controllerOf(origin),
    logGroups: () => logGroups,
  })
  const steps = new StepService(stepSender(controllers), log)
  const launcher = await openBackEnd(host, {
    folders,
    steps,
    modules: new ModuleCatalog(),
    fetchInput,
    cipher,
    fetchSaved: (order, path, signal) => checkpoints.fetch(order, path, signal),
    inheritResults: (order, directory, signal) => results.inherit(order, directory, signal),
    sandboxSource: (order, file) => (FILE_URL.test(file.url) ? submitterFiles : sandboxFiles).source(order, file),
    files,
    hostOf: (node) => hostIn(host.nodes.get(node)?.addresses ?? []),
    onExit: (unitId, exit) => {
      gpus?.released(agent.unit(unitId)?.order.devices)
      agent.unitExited(unitId, exit)
    },
  })
  const checkpointFiles = new CheckpointFiles(join(dataDir, 'inputs'), checkpointBytesOf(host))
  await checkpointFiles.sweep()
  const checkpoints = new Checkpoints({
    self,
    log,
    controllers,
    files: checkpointFiles,
    view: (jobId) => agent.view(jobId) ?? logGroups.view(jobId),
    remoteJobs: { look: (jobId) => remoteJobs.look(jobId) },
    check,
    wallMs: () => host.runtime.wallMs,
  })
  const submitterFiles = new SubmitterFiles({
    host,
    files,
    controllers,
    check,
    remoteJobs: { look: (jobId) => remoteJobs.look(jobId) },
  })
  const sandboxCopies = new SandboxCopies({
    self,
    launcher,
    controllers,
    keep: (jobId, saved, write) => checkpoints.keep(jobId, saved, write),
  })
  const gpus = monitorGpus(host, () => agent.running(), { isUpgraded })
  const fitCheck = new FitCheck(host)
  const misfitOf: JobPorts['misfitOf'] = (description) => fitCheck.misfitOf(description)
  const ports: JobPorts = {
    nodes: host.nodes,
    launcher,
    saver: sandboxCopies,
    keepResults: (order) => results.keep(order),
    publisher:
      files &&
      new PublishedOutputs(
        {
          files,
          submitterFiles,
          secretsOf: (order) => readSecrets(launcher.directoryOf(order.unitId), cipher).variables,
        },
        launcher,
      ),
    inputs: files && jobInputs(files, check),
    ...(!localJobs.isClosed && { jobs: localJobs }),
    archive,
    units: openUnitStore(database),
    registry: openControllerStore(database),
    ledger,
    check,
    keeps: (jobId) => logGroups.keeps(jobId),
    replicasOf: (origin) => logGroups.replicasOf(origin),
    remoteEnd: (jobId) => remoteJobs.end(jobId),
    remoteProgress: (jobId) => remoteJobs.progress(jobId),
    remoteJobsOf: (owner) => remoteJobs.unfinishedOf(owner),
    remoteReservation: (jobId) => remoteJobs.reservation(jobId),
    capacity: capacityOf(host, launcher),
    gpus,
    isCluster: host.config['batch'] !== undefined,
    misfitOf,
    preempts: preemptsOf(host),
    ...keep,
    maintenance: () => host.maintenance.windows(),
    onJobEvent: (event, view) => {
      growth.grew(view.id)
      const level = ROUTINE_EVENTS.has(event.type) ? 'debug' : 'info'
      log[level]({ job: view.id, event: event.type, state: view.state }, 'job event')
      void publish(host, view.id, publicEvent(event))
      notifier.onJobEvent(view)
      if (event.type === 'submitted') records.submitted(view)
    },
    onError: ({ about, error }) => log.warn({ about, error }, 'background job task failed'),
  }
  // Apply the replicated size limit even while this node is alone, because its jobs move to a replicated log later.
  const statementBytesMax = copiesCount > 1 ? REPLICATED_STATEMENT_BYTES_MAX : STATEMENT_BYTES_MAX
  const agent: JobAgent = new JobAgent(ports, { ...leaseOf(host), statementBytesMax })
  const records = new DirectoryPublisher(host, agent, controllers)
  const notifier = new Notifier({ host, service: agent, store: cursorStore, mailCommand })
  const env: CallEnv<JobRequest, JobReply> = host.serve(jobWire, agent)
  const remoteJobs = new RemoteJobs({ agent, controllers, env, hints: host.events })
  const logGroups = new LogGroups({
    host,
    agent,
    copiesCount,
    localJobs,
    jobLogs,
    inputs: {
      spread: async (job, others) => replicateInputs(await keptForm(job, inputs), others, controllers),
      spreadFolder: (statement, others) => folders.keep(statement, others),
      remove: (jobId) => inputs.remove(jobId),
    },
    originOf,
    archive: (jobId, events) => archive.put(jobId, events),
    expired: (ended) => expiredJobs(ended, host.runtime.wallMs),
  })
  const sandboxFiles = new SandboxFiles({ self, launcher, controllers, remoteJobs, check })
  const readers = new ReadAccess(check, host.runtime)
  const results: ResultService = new ResultService({
    host,
    self,
    agent,
    launcher,
    controllers,
    logGroups,
    remoteJobs,
    readers,
    check,
    ...resultSettings,
    ...keep,
    jobs: { show: (prefix, call) => jobs.show(prefix, call) },
    localUnitIds: () => ports.units.list(),
  })
  await agent.start(env)
  await logGroups.start(env)
  // Remove inputs that a crash left behind for unacknowledged jobs. This is only safe without job log groups, whose
  // jobs are not in the local list.
  if (logGroups.isEmpty && !localJobs.isClosed) await inputs.sweep(new Set(await jobLogs.list()))
  void records.refresh()
  void gpus?.refresh()
  void archive.trim()
  checkpoints.collectGarbage(env).catch(() => {})

  const stopWatching = host.nodes.watch(({ id }) => launcher.nodeChanged(id))
  const stopOffering = offerAttributes(host, launcher, (measured = {}) => ({
    ...offerOf(agent, launcher, measured),
    ...(host.config['cores'] !== undefined && { JobCores: ports.capacity.cores }),
    ...(host.config['memoryBytes'] !== undefined && { JobMemory: ports.capacity.memoryBytes }),
    [JOB_FORMAT_ATTRIBUTE]: JOB_FORMAT,
    ...folders.shared.attributes(usersOf(host) && (trust.user ?? '')),
    ...(files && { [VOLUMES_ATTRIBUTE]: true }),
  }))
  offerMetrics(host, agent, growth)
  const api: ApiDependencies = {
    self,
    agent,
    launcher,
    inputs,
    controllers,
    logGroups,
    archive,
    growth,
    check,
    misfitOf,
    sendsMail: mailCommand !== undefined,
    readers,
    crypto: host.runtime.crypto,
    hasVolumes: files !== undefined,
    remoteJobs,
    sessions: new ExecSessions(launcher, check, host.runtime.self),
  }
  const resolver = new JobResolver(api)
  const jobs = new JobApi(api, resolver)
  const localUnits = new LocalUnitApi(api)
  const { nodes, runtime } = host
  const watch = new TopSampler({ self, gpus, nodes, agent, launcher, controllers })
  const { crypto } = runtime
  const usageSync = new UsageSync({ self, ledger, controllers, crypto, runtime, log, kept: () => logGroups.kept })
  const accounts = new UsageAccounts({ ledger, controllers, crypto, vo: trust.vo })
  const explainer = new JobExplainer({ self, nodes, runtime, agent, logGroups, controllers, jobs, localUnits })
  return {
    routes: asRoutes(
      jobRoutes({
        limits: { statementBytesMax },
        submissions: new SubmitApi({ ...api, folders }),
        folders,
        jobs,
        events: new EventApi(api, resolver),
        inJob: new InJobApi(api),
        units: new UnitApi({ ...api, backups: results.router }, jobs, localUnits),
        localUnits,
        results,
        explainer,
        accounts,
        watch,
        submitterFiles,
        checkpoints,
        sandboxCopies,
        steps,
        sandboxFiles,
      }),
    ),
    checks: () => [...launcher.checks(), ...(gpus?.checks() ?? []), ...checkJobRights(host.config, process.getuid?.())],
    drain: () => agent.drain(),
    async stop() {
      stopWatching()
      stopOffering()
      folders.stop()
      records.stop()
      notifier.stop()
      usageSync.stop()
      gpus?.stop()
      agent.stop()
      launcher.close()
      await results.stop()
      steps.close()
      await archive.close()
      await database.close()
    },
  }
}

/** Events that every job goes through. They are in the job's own log, so the daemon logs them at debug level. */
const ROUTINE_EVENTS: ReadonlySet<string> = new Set(['matched', 'placed', 'unit-started', 'unit-exited', 'elements'])

/** Notifies watchers through pub/sub, on a best-effort basis. The job's log is authoritative. */
async function publish(host: Host, jobId: string, event: ReturnType<typeof publicEvent>): Promise<void> {
  try {
    await host.events.publish(`job:${jobId}`, event)
  } catch (error) {
    host.log.debug({ job: jobId, error }, 'failed to publish job event')
  }
}

/** Default number of job log replicas. Tolerates the loss of any one. */
const COPIES_COUNT = 3

/** Reads `plugins.aem.copies`, the number of log replicas for jobs submitted at this node. */
function copiesOf({ config: { copies = COPIES_COUNT } }: Host): number {
  if (Number.isSafeInteger(copies) && (copies as number) >= 1 && (copies as number) <= REPLICAS_COUNT_MAX)
    return copies as number
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.copies must be a whole number from 1 to ${REPLICAS_COUNT_MAX}`)
}

/** Reads `plugins.aem.lease`, the time for which units keep running without contact with their controller. */
function leaseOf({ config: { lease } }: Host): { readonly leaseMs?: number } {
  if (lease === undefined) return {}
  const leaseMs = parseDurationMs(lease)
  if (leaseMs !== undefined && leaseMs >= CONFIGURED_LEASE_MS_MIN && leaseMs <= CONFIGURED_LEASE_MS_MAX)
    return { leaseMs }
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.lease must be a duration from 5s to 7d')
}

/** Reads `plugins.aem.keep`, the retention time for the sandboxes and output of finished units. */
function keepOf({ config: { keep } }: Host): { readonly keepMs?: number } {
  if (keep === undefined) return {}
  const keepMs = parseDurationMs(keep)
  if (keepMs !== undefined && keepMs >= CONFIGURED_KEEP_MS_MIN) return { keepMs }
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.keep must be a duration of at least 1m, such as 7d')
}

/** Reads `plugins.aem.preempt`, which lets higher-priority units preempt others on this node. */
function preemptsOf({ config: { preempt = false } }: Host): boolean {
  if (typeof preempt === 'boolean') return preempt
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.preempt must be true or false')
}

/** Reads `plugins.aem.checkpoints`, the size limit for the checkpoints stored on this node. */
function checkpointBytesOf({ config: { checkpoints } }: Host): number | undefined {
  const bytes = checkpoints === undefined ? undefined : parseBytes(checkpoints)
  if (checkpoints !== undefined && bytes === undefined)
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.checkpoints must be a size such as 100GiB')
  return bytes
}

/** Tries the items in order and returns the first successful result. Throws the last error if all fail. */
async function firstOf<Item, Result>(items: Iterable<Item>, ask: (item: Item) => Promise<Result>): Promise<Result> {
  let failure: unknown
  for (const item of items)
    try {
      return await ask(item)
    } catch (thrown) {
      failure = thrown
    }
  throw failure
}

/** Reads `plugins.aem.mail`, the command that sends mail for the jobs that this node controls. */
function mailCommandOf({ config: { mail } }: Host): string | undefined {
  if (mail === undefined || typeof mail === 'string') return mail
  throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.mail must be a shell command, such as `sendmail -t`')
}

/** Returns the allocatable capacity: the configured values, or else the back end's, which change if a cluster grows. */
function capacityOf({ config }: Host, launcher: BackEnd): Capacity {
  const configured = (name: keyof Capacity): number | undefined => {
    const value = config[name]
    if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0))
      return value as number | undefined
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a whole number of at least 0`)
  }
  const [cores, memoryBytes] = [configured('cores'), configured('memoryBytes')]
  return {
    get cores() {
      return cores ?? launcher.capacity.cores
    },
    get memoryBytes() {
      return memoryBytes ?? launcher.capacity.memoryBytes
    },
  }
}

/**
 * Returns the job plugin's dynamic attributes. A resource is free if it is neither allocated to a unit nor in use. Use is
 * reported by the batch system if there is one, and otherwise `measured` on this machine.
 *
 * Searches therefore prefer nodes whose memory is really free. A node's queue admits units by allocation alone, so a job
 * that requests all of a machine's memory still starts.
 */
function offerOf(agent: JobAgent, launcher: BackEnd, measured: Attributes): Attributes {
  const allocated = agent.attributes()
  const given = launcher.attributes()
  const least = (name: string): number => Math.min(allocated[name]!, Number(given[name] ?? measured[name] ?? Infinity))
  const free = { FreeCores: least('FreeCores'), FreeMemory: least('FreeMemory') }
  return { ...allocated, ...given, ...free, ...(free.FreeCores > 0 && { WaitTime: 0 }) }
}

function offerMetrics(host: Host, agent: JobAgent, growth: LogNotifier): void {
  const count = (isWanted: (state: ReturnType<JobAgent['views']>[number]['state']) => boolean): number =>
    agent.views().filter((view) => !view.reserved && isWanted(view.state)).length
  host.metrics.gauge('jobs_running_count', 'Running jobs controlled by this node', () =>
    count((state) => state === 'running'),
  )
  host.metrics.gauge('jobs_waiting_count', 'Waiting jobs controlled by this node', () =>
    count((state) => !isFinal(state) && state !== 'running'),
  )
  host.metrics.gauge('followers_count', 'Clients following job events on this node', () => growth.count)
}

/**
 * Limits for the lease. With a shorter one, a few slow replies would stop units. Jobs that need more than a week should
 * use `on-node-loss: wait`.
 */
const CONFIGURED_LEASE_MS_MIN = 5_000
const CONFIGURED_LEASE_MS_MAX = 7 * 24 * 3_600_000
/** Minimum retention time. With less, output could be deleted before a waiting client has read it. */
const CONFIGURED_KEEP_MS_MIN = 60_000
