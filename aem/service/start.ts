import { join } from 'node:path'
import type { Caller, GridFiles, Host, MemberJobs, RunningPlugin, Workload } from '../../overlay/contract/index.ts'
import type { Attributes, CallEnv, NamedQueue } from '../../overlay/index.ts'
import { hostIn, JobTrials, ModuleCatalog, StepService, readSecrets } from '../execution/index.ts'
import { Notifier, NoticeSender } from '../notices/index.ts'
import {
  REPLICATED_STATEMENT_BYTES_MAX,
  STATEMENT_BYTES_MAX,
  LogGroups,
  FILE_URL,
  JobAgent,
  JobPolicy,
  withOwnerOnlyNodes,
  jobWire,
  subjectOf,
  forgetRestoredUnits,
  stopRestoredJobs,
  LocalJobStore,
  JOB_FORMAT,
  JOB_FORMAT_ATTRIBUTE,
  readSiteMappings,
  VOLUMES_ATTRIBUTE,
  submittedIdOf,
  requireWithinQueue,
  type JobId,
  type JobPorts,
  type VerifiedSubmission,
  type JobReply,
  type JobRequest,
} from '../protocol/index.ts'
import { DiskCipher } from '../secrets/index.ts'
import { CopyPermits } from './copy-permits.ts'
import {
  DiskArchive,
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
import { CheckpointFiles, InputFiles, CHECKPOINTS_BYTES_MAX } from '../data/store/index.ts'
import { announceEvent } from './announce-event.ts'
import {
  EventApi,
  ExecSessions,
  InJobApi,
  JobApi,
  JobExplainer,
  JobResolver,
  LocalUnitApi,
  StaleJobs,
  SubmitApi,
  TopSampler,
  UnitApi,
  UsageAccounts,
  type ApiDependencies,
  Prospects,
} from './api/index.ts'
import { lendingHoursOf, offerAttributes, offerOf } from './attribute-offer.ts'
import { auditedCheck, auditedWorker, auditedRanges } from './auditing.ts'
import { openBackEnd } from './back-end.ts'
import { EarlySearch } from './early-search.ts'
import { evacuationOf } from './evacuation.ts'
import { allNodesOf, FitCheck } from './fit-check.ts'
import { FolderService, formsChains } from './folders/index.ts'
import { expiredJobs, forgetOldJobs } from './forget-old-jobs.ts'
import { fullDiskCheck } from './full-disk.ts'
import { monitorGpus } from './gpus.ts'
import { checkWith, jobListQuerySchema, LogNotifier, ReadAccess } from './http/index.ts'
import { matchesStatement, verifyLogged } from './logged-submission.ts'
import { NodeIsolation } from './isolation/index.ts'
import { JobLending, ProcessLimits } from './lending/index.ts'
import { offerMetrics } from './metrics.ts'
import { ControllerClient, DirectoryPublisher, RemoteJobs, noticeRelay, stepSender } from './peers/index.ts'
import { ResultService, resultSettingsOf } from './results/index.ts'
import { asRoutes, jobRoutes } from './routes/index.ts'
import {
  capacityOf,
  checkpointBytesOf,
  copiesOf,
  diskOf,
  freezeOf,
  graceLimitOf,
  keepOf,
  leaseOf,
  mailCommandOf,
  preemptsOf,
} from './settings.ts'
import {
  Checkpoints,
  jobInputs,
  PublishedOutputs,
  SandboxCopies,
  SandboxFiles,
  SubmitterFiles,
  InputReplication,
} from './staging/index.ts'
import { endJobsOfRemovedMembers } from './removed-members.ts'
import { jobTables } from './tables.ts'
import { LocalUnitMeters } from './unit-meters.ts'
import { UsageSync } from './usage-sync.ts'
import { ClientJobs } from './client-jobs.ts'
import { LazySavedFiles } from './resume/index.ts'
import { MachineSharing } from './machine/index.ts'

/** Starts the job plugin by connecting `aem/protocol` to this machine's disks, processes and network. */
export async function startJobs(host: Host): Promise<RunningPlugin> {
  const { self, log, trust, dataDir } = host
  const copiesCount = copiesOf(host)
  const keep = keepOf(host)
  const graceMsMax = graceLimitOf(host)
  const mappings = readSiteMappings(host.config)
  const resultSettings = resultSettingsOf(host)
  const files = host.service<GridFiles | undefined>('files')
  const isUpgraded = await isFromFirstRelease(dataDir)
  const isolation: NodeIsolation = await NodeIsolation.open(host, { isUpgraded, gpus: () => ports.gpus?.list() ?? [] })
  const database = await openDatabase(join(dataDir, 'database'))
  const cipher = new DiskCipher(host.runtime.crypto)
  const inputs = new InputFiles(join(dataDir, 'inputs'), cipher)
  const jobLogs = openJobLogs(database)
  if (host.restored?.isStale('aem')) {
    await stopRestoredJobs(jobLogs, host.runtime.wallMs)
    await forgetRestoredUnits(openUnitStore(database))
    await host.restored.markCurrent('aem')
  }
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
  const check = auditedCheck(checkWith(host), host.audit)
  const heirOf = (member: string): string | undefined => trust.handovers?.().get(member)?.heir
  const client = host.isClient ? new ClientJobs(host, controllers) : undefined
  if (!localJobs.isClosed) await forgetOldJobs(localJobs, { wallMs: host.runtime.wallMs, log })

  const inputReplication: InputReplication = new InputReplication({
    self,
    inputs,
    controllers,
    controllerOf: (origin) => agent.controllerOf(origin),
    replicasOf: (origin) => logGroups.replicasOf(origin),
  })
  const submissionOf = async (jobId: JobId): Promise<VerifiedSubmission> => {
    const id = submittedIdOf(jobId)
    const first = logGroups.events(id, 1, 1)[0] ?? (await jobLogs.read(id, 1, 1))[0]
    return verifyLogged(id, first, host)
  }
  const folders: FolderService = new FolderService({
    submissionOf,
    host,
    controllers,
    check,
    view: (jobId) => agent.placedView(jobId) ?? logGroups.view(jobId),
    controllerOf: (origin) => agent.controllerOf(origin),
    logGroups: () => logGroups,
    policyOf: (job) => api.policyOf(job),
    lending: () => lending,
    sandboxBytesMax: diskOf(host),
  })
  const steps: StepService = new StepService(stepSender(controllers), (unitId) => agent.requeueFrom(unitId), log)
  const sharing = new MachineSharing()
  const processLimits = new ProcessLimits(host, () => sharing.ledger?.pinnedCount ?? 0)
  const launcher = await openBackEnd(host, isolation, {
    processLimits,
    folders,
    async answerParent(order, request): Promise<Response | undefined> {
      const { ParentSocket } = await import('./children/index.ts')
      return new ParentSocket({ host, agent, controllers }).answer(order, request)
    },
    steps,
    modules: new ModuleCatalog(),
    fetchInput: inputReplication.fetch,
    cipher,
    fetchSaved: (order, path, signal) => checkpoints.fetch(order, path, signal),
    restoreFiles: async (unit, earlier, signal) => (await savedFiles.load()).restore(unit, earlier, signal),
    inheritResults: (order, directory, signal) => results.inherit(order, directory, signal),
    sandboxSource: (order, file) => (FILE_URL.test(file.url) ? submitterFiles : sandboxFiles).source(order, file),
    files,
    coresOf: (node) => {
      const attributes = host.nodes.get(node)?.attributes
      const cores = attributes?.['JobCores'] ?? attributes?.['Cores']
      return typeof cores === 'number' ? cores : undefined
    },
    hostOf: (node) => hostIn(host.nodes.get(node)?.addresses ?? []),
    onExit: (unitId, exit) => {
      const devices = agent.unit(unitId)?.order.devices
      gpus?.released(devices)
      if (exit.kind !== 'exited' || exit.code !== 0) gpus?.suspect(devices)
      meters.exited(unitId)
      agent.unitExited(unitId, exit)
    },
  })
  await sharing.start(host, launcher)
  const checkpointFiles = new CheckpointFiles(
    join(dataDir, 'inputs'),
    checkpointBytesOf(host),
    () => host.lending?.disk.jobsBytes ?? Infinity,
  )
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
  const savedFiles: LazySavedFiles = new LazySavedFiles({
    root: join(dataDir, 'saved'),
    folders,
    host,
    launcher,
    controllers,
    view: (jobId) => agent.view(jobId) ?? logGroups.view(jobId),
    membersOf: (origin) => logGroups.currentReplicasOf(origin),
    lookUp: async (jobId) => ({
      job: await remoteJobs.look(jobId),
      controller: controllers.known(submittedIdOf(jobId)) ?? self,
    }),
    bytesMax: checkpointBytesOf(host) ?? CHECKPOINTS_BYTES_MAX,
  })
  const sandboxCopies = new SandboxCopies({
    self,
    steps,
    launcher,
    controllers,
    saveChanges: async (unitId, saving) => (await savedFiles.load()).save(unitId, saving),
    canRelay: (node) => host.nodes.get(node)?.state === 'alive' && formsChains(host, node),
    keep: (jobId, saved, write) => checkpoints.keep(jobId, saved, write),
  })
  const { capabilities } = launcher
  const trials = capabilities && new JobTrials({ self, log, capabilities, root: join(dataDir, 'trials') })
  const gpus = monitorGpus(host, () => agent.running(), {
    isUpgraded,
    tester: host.isClient ? undefined : trials,
    otherGrids: () => sharing.ledger?.others ?? [],
  })
  const capacity = capacityOf(host, launcher)
  const lending: JobLending | undefined =
    host.lending &&
    new JobLending({
      ...{ lending: host.lending, log, dataDir, launcher, gpus, processLimits, capacity, graceMsMax },
      agent: () => agent,
      backUpAgain: (unitId) => results.backUpAgain(unitId),
      isBackedUp: (unitId) => results.isBackedUp(unitId),
      discard: (unitId) => agent.discard(unitId),
      shrinkMemberCaches: async (wantedBytes, neededBytes) => launcher.shrinkMemberCaches?.(wantedBytes, neededBytes),
      clearCaches: async () =>
        void (await Promise.all([launcher.clearCaches?.(), folders.clear(), savedFiles.sweep(), results.trim()])),
    })
  const namedQueues = (): readonly NamedQueue[] => trust.members?.queues?.() ?? []
  const fitCheck = new FitCheck(host)
  const misfitOf: JobPorts['misfitOf'] = (description) => fitCheck.misfitOf(description)
  const placement = host.policy.placement && withOwnerOnlyNodes(host.policy.placement)
  const earlySearch = new EarlySearch(host.nodes, host.runtime)
  const ports: JobPorts = {
    nodes: { ...host.nodes, find: earlySearch.find },
    policy: placement && {
      ...placement,
      // A cordoned node drains itself, but not if it runs an older release or has only just woken up.
      denialOn: (request, node) => host.maintenance.cordonOf?.(node.id) ?? placement.denialOn(request, node),
    },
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
    interimJobs: () => localJobs.resumeInterim(),
    archive,
    units: openUnitStore(database),
    registry: openControllerStore(database),
    ledger,
    check,
    heirOf,
    groupsOf: (member) => trust.members?.get(member)?.groups ?? [],
    namedQueues,
    isAdmin: (member) => trust.members?.get(member)?.role === 'admin',
    keeps: (jobId) => logGroups.keeps(jobId),
    replicasOf: (origin) => logGroups.replicasOf(origin),
    readsRanges: (origin) => logGroups.readsRanges(origin),
    readsRunners: (origin) => logGroups.readsRunners(origin),
    readsLeaseTerms: (origin) => logGroups.readsLeaseTerms(origin),
    roundTripMsTo: (node) => host.links?.get(node).roundTripMs,
    folderWorkersOf: (job) => folders.prefetch.workersOf(job),
    replicasWithoutUpdates: (origin) => logGroups.replicasWithoutUpdates(origin),
    allNodes: () => allNodesOf(host),
    isNodeRemoved: (node) => trust.isNodeRemoved?.(node) === true,
    remoteEnd: (jobId) => remoteJobs.end(jobId),
    remoteProgress: (jobId) => remoteJobs.progress(jobId),
    remoteJobsOf: (owner) => remoteJobs.unfinishedOf(owner),
    remoteReservation: (jobId) => remoteJobs.reservation(jobId),
    capacity: lending ?? capacity,
    whenShared: sharing.whenShared,
    lending,
    gpus,
    isCluster: host.config['batch'] !== undefined,
    misfitOf,
    sponsorOf: (node) => trust.members?.sponsorOf(node) ?? node,
    quotas: host.quotas,
    observe: auditedWorker(check, host.audit),
    onRangeClaimed: auditedRanges(host.audit),
    preempts: preemptsOf(host),
    ...keep,
    isDiskFull: fullDiskCheck(dataDir, host.runtime),
    maintenance: () => host.maintenance.windows(),
    onJobEvent: (event, view) => {
      growth.grew(view.id)
      announceEvent(host, event, view)
      notifier.onJobEvent(view)
      if (event.type === 'submitted') records.submitted(view)
    },
    onError: ({ about, error }) => log.warn({ about, error }, 'background job task failed'),
  }
  // Apply the replicated size limit even while this node is alone, because its jobs move to a replicated log later.
  const statementBytesMax = copiesCount > 1 ? REPLICATED_STATEMENT_BYTES_MAX : STATEMENT_BYTES_MAX
  const agent: JobAgent = new JobAgent(ports, { ...leaseOf(host), ...freezeOf(host), statementBytesMax })
  const meters: LocalUnitMeters = new LocalUnitMeters({
    runtime: host.runtime,
    capacity: ports.capacity,
    agent,
    launcher,
    show: (prefix, call) => jobs.show(prefix, call),
  })
  const records = new DirectoryPublisher(host, agent)
  const env: CallEnv<JobRequest, JobReply> = host.serve(jobWire, client ?? agent)
  const permits = new CopyPermits({ agent, env, check: checkWith(host), runtime: host.runtime })
  host.directory.verifyCopiesWith?.((claim) => permits.verifyCopy(claim))
  files?.renewGrantsWith?.(permits)
  const remoteJobs = new RemoteJobs({ agent, controllers, env, hints: host.events })
  const logGroups: LogGroups = new LogGroups({
    host,
    agent,
    copiesCount,
    localJobs,
    jobLogs,
    inputs: {
      spread: (job, statement, others) => inputReplication.copyAgain(job, statement, others),
      spreadFolder: (statement, others) => folders.keep(statement, others),
      remove: (jobId) => inputs.remove(jobId),
    },
    onReplica: () => records.announceNode(),
    hasUnsentResults: () => results.hasUnsentBackups || savedFiles.status().pendingCount > 0,
    matchesStatement: (event) => matchesStatement(event, host.runtime.crypto),
    archive: (jobId, events) => archive.put(jobId, events),
    expired: (ended) => expiredJobs(ended, host.runtime.wallMs),
  })
  const notices = new NoticeSender({
    host,
    logs: logGroups,
    store: cursorStore,
    mailCommand,
    submissionOf,
    warningOf: (jobId) => (agent.view(jobId) ?? logGroups.view(jobId))?.warning?.text,
  })
  const notifier = new Notifier({
    host,
    service: agent,
    logs: logGroups,
    sender: notices,
    ask: noticeRelay(controllers),
  })
  const sandboxFiles = new SandboxFiles({ self, launcher, controllers, remoteJobs, check })
  const readers = new ReadAccess(check, host.runtime)
  const stale = new StaleJobs({
    self,
    nodes: host.nodes,
    agent,
    logGroups,
    remoteJobs,
    backedUpIds: () => results.backedUpIds(),
  })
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
    folders,
    ...resultSettings,
    ...keep,
    jobs: { show: (prefix, call) => jobs.show(prefix, call) },
    client,
    stale,
    localUnitIds: async (arrayId) => [
      ...new Set([...(await ports.units.list()), ...(launcher.journals?.unitsOf(arrayId) ?? [])]),
    ],
  })
  await agent.start(env)
  lending?.start()
  await logGroups.start(env)
  await savedFiles.start()
  // Remove inputs that a crash left behind for unacknowledged jobs. This is only safe without job log groups, whose
  // jobs are not in the local list.
  if (logGroups.isEmpty && !localJobs.isClosed) await inputs.sweep(new Set(await jobLogs.list()))
  void records.refresh()
  if ((await archive.ids('', 1)).length > 0) records.announceNode()
  void gpus?.refresh()
  void archive.trim()
  checkpoints.collectGarbage(env).catch(() => {})

  const stopSweeping = endJobsOfRemovedMembers(host, agent)
  const stopWatching = host.nodes.watch(({ id }) => launcher.nodeChanged(id))
  const access = (): Attributes => ({
    ...isolation.attributes(),
    ...folders.shared.attributes(isolation.confinesOthers ? (trust.user ?? '') : undefined),
  })
  const changing = { attributes: (): Attributes => ({ ...launcher.attributes(), ...access() }) }
  const stopOffering = offerAttributes(host, changing, (measured = {}) => ({
    ...offerOf(agent, launcher, measured),
    ...lendingHoursOf(host),
    ...((host.config['cores'] ?? lending?.limits?.cores) !== undefined && { JobCores: ports.capacity.cores }),
    ...((host.config['memoryBytes'] ?? lending?.limits?.memoryBytes) !== undefined && {
      JobMemory: ports.capacity.memoryBytes,
    }),
    [JOB_FORMAT_ATTRIBUTE]: JOB_FORMAT,
    ...access(),
    ...(files && { [VOLUMES_ATTRIBUTE]: true }),
  }))
  offerMetrics(host, agent, growth)
  const api: ApiDependencies = {
    self,
    agent,
    launcher,
    inputs,
    inputReplication,
    controllers,
    logGroups,
    archive,
    growth,
    check,
    misfitOf,
    nodes: host.nodes,
    requireWithinQueue: (owner, description) => requireWithinQueue(ports, owner, description),
    policyOf: (job) => new JobPolicy(ports, subjectOf(job)),
    trust: host.trust,
    sendsMail: mailCommand !== undefined,
    readers,
    crypto: host.runtime.crypto,
    hasVolumes: files !== undefined,
    remoteJobs,
    sessions: new ExecSessions(launcher, check, host.runtime.self),
  }
  const resolver = new JobResolver(api)
  const jobs = new JobApi({ ...api, heirOf, stale, grid: host.grid }, resolver)
  const localUnits = new LocalUnitApi({ ...api, files })
  const { nodes, runtime } = host
  const watch = new TopSampler({ self, isClient: host.isClient, gpus, nodes, agent, launcher, controllers })
  const { crypto } = runtime
  const usageSync = new UsageSync({ self, ledger, controllers, crypto, runtime, log, kept: () => logGroups.kept })
  const accounts = new UsageAccounts({ ledger, controllers, crypto, host })
  const explainer = new JobExplainer({ ...api, grid: host.grid, runtime, jobs, localUnits })
  const submissions = new SubmitApi({ ...api, audit: host.audit, folders, earlySearch })
  const dispatch = async (request: Request, caller: Caller): Promise<Response> =>
    running.routes.app.fetch(request, { caller })
  const running = {
    services: {
      'roost.mail': { command: mailCommand },
      'roost.job-tables': jobTables({ host, agent, launcher, logGroups, archive, ledger }),
      'roost.unit-meters': meters,
      'roost.workload': {
        unitsCount: () => agent.allocatedCount(),
        evacuation: evacuationOf(agent, launcher, results, savedFiles),
      } satisfies Workload,
      'roost.member-jobs': {
        list: (user, { all }) =>
          jobs.list(jobListQuerySchema.parse({ user, ...(all && { all: 'true' }) }), {
            caller: { via: 'process' },
            signal: new AbortController().signal,
          }),
      } satisfies MemberJobs,
    },
    routes: asRoutes(
      jobRoutes({
        limits: { statementBytesMax },
        mappings,
        namedQueues,
        submissions,
        children: async () =>
          new (await import('./children/index.ts')).ChildApi({ ...api, host, folders, submissions, dispatch }),
        folders,
        jobs,
        events: new EventApi({ ...api, stale }, resolver),
        inJob: new InJobApi({ agent, meters }),
        units: new UnitApi({ ...api, stale, backups: results.router }, jobs, localUnits),
        localUnits,
        results,
        explainer,
        prospects: new Prospects({ ...api, host, explainer }),
        isolation,
        trials,
        gpus,
        accounts,
        watch,
        submitterFiles,
        checkpoints,
        sandboxCopies,
        savedFiles,
        steps,
        notices,
        sandboxFiles,
      }),
    ),
    checks: () => [
      ...launcher.checks(),
      ...(gpus?.checks() ?? []),
      ...isolation.checks(),
      ...(sharing.ledger ? [sharing.ledger.check()] : []),
    ],
    drain: () => agent.drain(),
    async stop() {
      stopSweeping()
      stopWatching()
      stopOffering()
      folders.stop()
      savedFiles.stop()
      records.stop()
      notifier.stop()
      notices.stop()
      usageSync.stop()
      await lending?.stop()
      gpus?.stop()
      agent.stop()
      sharing.stop()
      launcher.close()
      await results.stop()
      steps.close()
      await archive.close()
      await database.close()
    },
  }
  return client
    ? { services: running.services, routes: client.forwarding(running.routes), stop: running.stop }
    : running
}
