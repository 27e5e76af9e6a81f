import { Notifier, NoticeSender } from '../../notices/index.ts'
import { LogGroups, submittedIdOf, type JobEvent, type JobId, type VerifiedSubmission } from '../../protocol/index.ts'
import { FitCheck } from '../fit-check.ts'
import { expiredJobs } from '../forget-old-jobs.ts'
import { LogNotifier } from '../http/index.ts'
import type { JobLending } from '../lending/index.ts'
import { matchesStatement, verifyLogged } from '../logged-submission.ts'
import { DirectoryPublisher, noticeRelay } from '../peers/index.ts'
import { UsageSync } from '../usage-sync.ts'
import type { Basis } from './basis.ts'
import { createKeepers, type Keepers } from './keepers.ts'
import type { Machine } from './machine.ts'
import type { Peers } from './peers.ts'
import type { Stores } from './stores.ts'

export interface Controller extends JobLogs, Notices {
  readonly records: DirectoryPublisher
  readonly growth: LogNotifier
  readonly fitCheck: FitCheck
}

interface JobLogs extends Keepers {
  readonly logGroups: LogGroups
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
}

interface Notices {
  readonly notices: NoticeSender
  readonly notifier: Notifier
}

/** What the controller asks of the parts that are built after it. */
interface Later {
  lending(): JobLending | undefined
  hasUnsentResults(): boolean
}

type Earlier = Basis & Stores & Machine & Peers

/** Builds what stores and announces jobs: their replicated logs and inputs, their records and their notifications. */
export function createController(earlier: Earlier, later: Later): Controller {
  const { host, agent, ledger, controllers, shutdown } = earlier
  const { self, runtime, log } = host
  const records = new DirectoryPublisher(host, agent)
  shutdown.background.defer(() => records.stop())
  const logs = createJobLogs(earlier, records, later)
  const usageSync = new UsageSync({
    self,
    ledger,
    controllers,
    crypto: runtime.crypto,
    runtime,
    log,
    kept: () => logs.logGroups.kept,
  })
  shutdown.background.defer(() => usageSync.stop())
  return { ...logs, ...createNotices(earlier, logs), records, growth: new LogNotifier(), fitCheck: new FitCheck(host) }
}

function createJobLogs(earlier: Earlier, records: DirectoryPublisher, later: Later): JobLogs {
  const { host, settings, agent } = earlier
  const { inputs, jobLogs, localJobs, archive } = earlier
  const logGroups: LogGroups = new LogGroups({
    host,
    agent,
    copiesCount: settings.copiesCount,
    localJobs,
    jobLogs,
    removeInputs: (jobId) => inputs.remove(jobId),
    ownersOf: earlier.common.ownersOf,
    onReplica: () => records.announceNode(),
    hasUnsentResults: later.hasUnsentResults,
    matchesStatement: (event) => matchesStatement(event, host.runtime.crypto),
    archive: (jobId, events) => archive.put(jobId, events),
    expired: (ended) => expiredJobs(ended, host.runtime.wallMs),
  })
  const firstEventOf = async (jobId: JobId): Promise<JobEvent | undefined> => {
    const id = submittedIdOf(jobId)
    return logGroups.events(id, 1, 1)[0] ?? (await jobLogs.read(id, 1, 1))[0]
  }
  const submissionOf = async (jobId: JobId): Promise<VerifiedSubmission> =>
    verifyLogged(submittedIdOf(jobId), await firstEventOf(jobId), host)
  const keepers = createKeepers({ ...earlier, logGroups, firstEventOf, submissionOf, lending: later.lending })
  return { ...keepers, logGroups, submissionOf }
}

function createNotices(
  { host, settings, agent, shutdown, cursorStore, controllers, isolation }: Earlier,
  { logGroups, submissionOf }: JobLogs,
): Notices {
  const notices = new NoticeSender({
    host,
    logs: logGroups,
    store: cursorStore,
    mailCommand: settings.mailCommand,
    allowedPrivate: () => isolation.allowedPrivate(),
    submissionOf,
    warningOf: (jobId) => (agent.view(jobId) ?? logGroups.view(jobId))?.warning?.text,
  })
  shutdown.background.defer(() => notices.stop())
  const notifier = new Notifier({
    host,
    service: agent,
    logs: logGroups,
    sender: notices,
    ask: noticeRelay(controllers),
  })
  shutdown.background.defer(() => notifier.stop())
  return { notices, notifier }
}
