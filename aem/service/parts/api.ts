import { checkMailCommand } from '../../../lib/common/index.ts'
import type { Caller, MemberJobs, PluginCheck, RunningPlugin, Workload } from '../../../overlay/contract/index.ts'
import { EXTENSIONS_COUNT_MAX, requireWithinQueue } from '../../protocol/index.ts'
import {
  EventApi,
  ExecSessions,
  InJobApi,
  JobExplainer,
  LocalUnitApi,
  SubmitApi,
  TopSampler,
  UnitApi,
  UsageAccounts,
  withUnitStatus,
  Prospects,
  type ApiDependencies,
} from '../api/index.ts'
import { evacuationOf } from '../evacuation.ts'
import { idleLogsOf } from '../idle-logs.ts'
import { jobListQuerySchema } from '../http/index.ts'
import { asRoutes, jobRoutes } from '../routes/index.ts'
import { jobTables } from '../tables.ts'
import type { Parts } from './assemble.ts'

type Routes = NonNullable<RunningPlugin['routes']>

/** Returns what the plugin offers to the daemon: routes, services for other plugins, and health checks. */
export function createApi(parts: Parts): Omit<RunningPlugin, 'stop'> {
  const { agent, client, launcher, gpus, isolation, sharing } = parts
  const [services, routes] = [servicesOf(parts), routesOf(parts)]
  if (client) return { services, routes: client.forwarding(routes) }
  return {
    services,
    routes,
    checks: () => [
      ...launcher.checks(),
      ...(gpus?.checks() ?? []),
      ...isolation.checks(),
      ...checkMailCommand(parts.settings.mailCommand, 'plugins.aem.mail'),
      ...logChecksOf(parts),
      ...(sharing.ledger ? [sharing.ledger.check()] : []),
    ],
    drain: () => agent.drain(),
  }
}

function logChecksOf({ host, logGroups }: Parts): PluginCheck[] {
  return logGroups.originsWithFullChains().map((origin) => {
    const name = host.nodes.get(origin)?.name || origin
    return {
      name: 'job log',
      state: 'warning',
      detail: `${name}'s job log has passed through ${EXTENSIONS_COUNT_MAX} generations of replicas without ${name}, and can replace no more`,
      hint: `start ${name} for a minute; if it is gone for good, submit its jobs again on another machine`,
    }
  })
}

function servicesOf(parts: Parts): NonNullable<RunningPlugin['services']> {
  const { host, settings, agent, launcher, logGroups, archive, ledger, meters, results, savedFiles, jobs } = parts
  return {
    'roost.mail': { command: settings.mailCommand },
    'roost.job-tables': jobTables({ host, agent, launcher, logGroups, archive, ledger }),
    'roost.unit-meters': meters,
    'roost.workload': {
      unitsCount: () => agent.allocatedCount(),
      idleGroups: () => idleLogsOf(logGroups, host.nodes),
      stopWarnings: () => parts.cancellations.warnings(),
      evacuation: evacuationOf(agent, launcher, results, savedFiles, parts.onlyCopies),
    } satisfies Workload,
    'roost.member-jobs': {
      list: (user, { all }) =>
        jobs.list(jobListQuerySchema.parse({ user, ...(all && { all: 'true' }) }), {
          caller: { via: 'process' },
          signal: new AbortController().signal,
        }),
    } satisfies MemberJobs,
  }
}

function routesOf(parts: Parts): Routes {
  const { host, settings, agent, files, common, ledger, controllers, earlySearch } = parts
  const { launcher, gpus, meters, results, stale, resolver, jobs, sealed, sealCipher } = parts
  const { self, nodes, runtime } = host
  const api = apiDependenciesOf(parts)
  const localUnits = new LocalUnitApi({ ...api, files, dataDir: host.dataDir })
  const explainer = new JobExplainer({ ...api, grid: host.grid, runtime, jobs, localUnits })
  const submissions = new SubmitApi({ ...api, audit: host.audit, files, earlySearch, sealed, sealCipher })
  const dispatch = async (request: Request, caller: Caller): Promise<Response> => routes.app.fetch(request, { caller })
  const routes: Routes = asRoutes(
    jobRoutes({
      ...parts,
      limits: { statementBytesMax: settings.scheduler.statementBytesMax },
      mappings: settings.mappings,
      namedQueues: common.namedQueues,
      submissions,
      observed: (job) => withUnitStatus(job, { self, nodes, agent, launcher }),
      localUnits,
      explainer,
      children: async () =>
        new (await import('../children/index.ts')).ChildApi({ ...api, host, submissions, dispatch }),
      events: new EventApi({ ...api, stale }, resolver),
      inJob: new InJobApi({ agent, meters }),
      units: new UnitApi({ ...api, stale, backups: results.router }, jobs, localUnits),
      prospects: new Prospects({ ...api, host, explainer }),
      accounts: new UsageAccounts({ ledger, controllers, crypto: runtime.crypto, host }),
      watch: new TopSampler({ self, isClient: host.isClient, gpus, nodes, agent, launcher, controllers }),
    }),
  )
  return routes
}

function apiDependenciesOf(parts: Parts): ApiDependencies {
  const { host, settings, agent, files, inputs, archive, launcher, inputKeeper, inputReader, logGroups, growth } = parts
  const { common, check, readers, controllers, remoteJobs, policyOf, fitCheck } = parts
  return {
    self: host.self,
    agent,
    launcher,
    inputs,
    inputKeeper,
    inputReader,
    controllers,
    logGroups,
    archive,
    growth,
    check,
    misfitOf: (description) => fitCheck.misfitOf(description),
    nodes: host.nodes,
    requireWithinQueue: (owner, description) => requireWithinQueue(common, owner, description),
    policyOf,
    trust: host.trust,
    sendsMail: settings.mailCommand !== undefined,
    readers,
    crypto: host.runtime.crypto,
    hasVolumes: files !== undefined,
    remoteJobs,
    sessions: new ExecSessions(launcher, check, host.runtime.self),
  }
}
