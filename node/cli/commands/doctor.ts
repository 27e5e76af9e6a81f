import { listRecovered } from '../../../lib/common/disk/index.ts'
import { asRoostError, EXIT, RoostError } from '../../../overlay/index.ts'
import { printableLine } from '../../../lib/terminal/index.ts'
import type { Environment } from '../../config/index.ts'
import { chosenDaemonIn, hasGrid } from '../../data/index.ts'
import type {
  AvailabilityReport,
  DoctorReply,
  GridDoctorReply,
  NodeReport,
  Status,
  SessionsReport,
} from '../../api/index.ts'
import { findService, isWsl, managerOf, WSL_WARNING } from '../../service/index.ts'
import type { Flags } from '../action.ts'
import { QuietExit } from '../failure.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { findBootManager, describeBoot, findSetupProblems, SETUP_HINT } from './boot.ts'
import { localChecks, type Check } from './doctor-checks.ts'
import { listTasks } from './doctor-tasks.ts'
import { checkVersions } from './grid-versions.ts'
import { findIsolationRoute } from './isolation.ts'
import { runningDaemon } from './own-daemon.ts'

/** `roost doctor`: prints the local checks, then the daemon's. Exits with 1 if any check failed. */
export async function doctor(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  if (flags['resolve'] !== undefined && !flags['jobs'])
    throw new RoostError('USAGE', '--resolve applies only to test jobs', { hint: 'add --jobs' })
  if (flags['jobs'] && flags['grid'])
    throw new RoostError('USAGE', '--jobs tests only this machine', { hint: 'run it on each machine, without --grid' })
  if (flags['tasks'] && (flags['jobs'] || flags['grid']))
    throw new RoostError('USAGE', "--tasks lists only this daemon's tasks", {
      hint: 'run it without --jobs and --grid',
    })
  if (flags['tasks']) return listTasks(session)
  // These come first, because they can change which GPUs are offered.
  const tested = flags['jobs'] ? await jobChecks(session, String(flags['resolve'] ?? 'example.org')) : []
  const location = await session.location()
  const settings = await session.clientSettings()
  const shared = chosenDaemonIn(location.dataDir)
  const daemon = await daemonChecks(session, shared?.account)
  const local = shared
    ? []
    : await localChecks({
        ...location,
        listen: settings.listen,
        port: settings.port,
        daemonRuns: daemon.runs,
      })
  let checks = withNewer(local, daemon.checks)
  if (daemon.runs && !shared) checks = withNewer(checks, await trialChecks(session))
  checks.push(...(await configurationChecks(session)))
  checks.push(...(await serviceChecks(location.dataDir, session.host.env, location.dev !== undefined)))
  checks.push(...(shared ? [] : await setupChecks(session, location.dataDir)), ...tested)
  checks.push(...recoveredChecks([session.stateDir, location.dataDir]))
  if (flags['grid']) return doctorGrid(session, shared ? [] : checks)
  checks = await explainFailures(session, checks)
  session.output.document({ checks })
  const rows = checks.map(({ name, state, detail }) => ({ state, check: name, detail }))
  session.output.table(rows, ['state', 'check', 'detail'])
  const toDo = checks.filter((check) => check.state !== 'ok' && check.hint)
  if (toDo.length > 0) session.output.line('')
  for (const line of new Set(toDo.map(({ name, hint }) => `${name}: ${hint}`))) session.output.line(line)
  if (checks.some((check) => check.state === 'failed')) throw new QuietExit(EXIT.failed)
}

/** Adds checks, which replace the earlier ones of the same name. */
function withNewer(earlier: readonly Check[], newer: readonly Check[]): Check[] {
  const names = new Set(newer.map(({ name }) => name))
  return [...earlier.filter(({ name }) => !names.has(name)), ...newer]
}

/** Lets the built-in plugins try the outside systems that this machine is configured to use. */
async function trialChecks(session: Session): Promise<Check[]> {
  const trials = Object.values(session.host.builtInPlugins).map((load) =>
    load()
      .then(({ commands }) => commands?.trials?.(session) ?? [])
      // A plugin or daemon that does not answer has a check of its own.
      .catch(() => []),
  )
  return (await Promise.all(trials)).flat()
}

/** Reports a fault in the configuration files, with which the daemon would not start again. */
async function configurationChecks(session: Session): Promise<Check[]> {
  try {
    await session.settings({})
    return []
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    return [{ name: 'configuration', state: 'failed', detail: message, hint }]
  }
}

async function setupChecks(session: Session, dataDir: string): Promise<Check[]> {
  // A daemon that does not answer has a check of its own.
  const availability = await get<AvailabilityReport>(session, '/node/availability').catch(() => undefined)
  const problems = findSetupProblems(dataDir, session.host.env, { maySleep: availability?.kind === 'sometimes' })
  return problems.map((detail) => ({ name: 'setup', state: 'warning', detail, hint: SETUP_HINT }))
}

function recoveredChecks(parents: readonly (string | undefined)[]): Check[] {
  return listRecovered(parents).map(({ file, detail }) => ({
    name: 'recovered file',
    state: 'warning',
    detail,
    hint: `copy what you need from ${file}, and delete it`,
  }))
}

async function jobChecks(session: Session, resolve: string): Promise<readonly Check[]> {
  if (!/^\w[\w.-]*$/.test(resolve))
    throw new RoostError('USAGE', `--resolve: ${JSON.stringify(resolve)} is not a host name`, {
      hint: 'give a name such as pypi.org',
    })
  const { route } = await findIsolationRoute(session)
  session.output.progress('running test jobs')
  return (await send<DoctorReply>(session, 'POST', `${route}/test`, { resolve })).checks
}

/** Prints the problems of every node. `own` has this machine's checks in full, unless the user is a guest. */
async function doctorGrid(session: Session, own: Check[]): Promise<void> {
  const { output } = session
  const self = await get<Status>(session, '/status')
  const [reply, listed] = await Promise.all([
    get<GridDoctorReply>(session, '/doctor/grid'),
    get<{ nodes: readonly NodeReport[] }>(session, '/nodes'),
  ])
  const gridChecks = checkVersions(listed.nodes)
  const others = reply.nodes.filter(({ id }) => id !== self.id)
  const reports = own.length > 0 ? [{ id: self.id, name: self.name, checks: own }, ...others] : reply.nodes
  const nodes = await Promise.all(
    reports.map(async (node) => ({ ...node, checks: await explainFailures(session, node.checks) })),
  )
  output.document({ nodes, checks: gridChecks })
  const subjects = gridChecks.length > 0 ? [...nodes, { name: '(grid)', checks: gridChecks }] : nodes
  const rows = subjects.flatMap(({ name: node, checks }) => {
    const problems = checks.filter(({ state, detail }) => state !== 'ok' || detail.startsWith('away'))
    const shown: Check[] = problems.length > 0 ? problems : [{ name: 'all', state: 'ok', detail: 'no problems' }]
    return shown.map(({ name, hint = '', ...rest }) => ({ node, check: name, hint, ...rest }))
  })
  output.table(rows, ['node', 'state', 'check', 'detail'])
  const hints = new Set(rows.flatMap(({ check, hint }) => (hint ? `${check}: ${hint}` : [])))
  for (const line of hints.size > 0 ? ['', ...hints] : []) output.line(printableLine(line))
  if (rows.some(({ state }) => state === 'failed')) throw new QuietExit(EXIT.failed)
}

/** Lets the built-in plugins add what only this user may see to the failed checks. */
function explainFailures(session: Session, checks: readonly Check[]): Promise<Check[]> {
  const explain = async (check: Check): Promise<Check> => {
    if (check.state !== 'failed') return check
    for (const load of Object.values(session.host.builtInPlugins)) {
      const detail = await load()
        .then(({ commands }) => commands?.explainCheck?.(session, check))
        .catch(() => undefined)
      if (detail !== undefined) return { ...check, detail }
    }
    return check
  }
  return Promise.all(checks.map(explain))
}

async function daemonChecks(
  session: Session,
  sharedBy: string | undefined,
): Promise<{ runs: boolean; checks: readonly Check[] }> {
  try {
    if (sharedBy === undefined) return { runs: true, checks: (await get<DoctorReply>(session, '/doctor')).checks }
    const { member } = await get<SessionsReport>(session, '/vo/sessions')
    const detail = `logged in as ${member.name} at the daemon of ${sharedBy}, who can run the other checks`
    return { runs: true, checks: [{ name: 'daemon', state: 'ok', detail }] }
  } catch (thrown) {
    const error = asRoostError(thrown)
    const runs = error.code !== 'DAEMON_UNREACHABLE'
    // The local checks are meant to run between an upgrade and the restart.
    const state = runs && error.code !== 'DAEMON_VERSION_MISMATCH' ? 'failed' : 'warning'
    return { runs, checks: [{ name: 'daemon', state, detail: error.message, hint: error.hint }] }
  }
}

/** Warns on an unsupported system, and if no service would bring the daemon back. */
async function serviceChecks(dataDir: string, env: Environment, isDev: boolean): Promise<Check[]> {
  const checks: Check[] = []
  const warn = (name: string, detail: string, hint: string): void =>
    void checks.push({ name, state: 'warning', detail, hint })
  if (process.platform !== 'linux')
    warn(
      'platform',
      'only Linux is supported; this system has no job isolation, containers or cgroup limits',
      'use it as a client (`roost join --client`), or run roost in a Linux virtual machine',
    )
  if (isWsl(env)) warn('WSL', WSL_WARNING.detail, WSL_WARNING.hint)
  const service = findService(dataDir, env)
  if (!service) {
    const { detail, hint = '' } = await describeBoot(dataDir, env)
    if (!isDev && hasGrid(dataDir) && (await findBootManager(dataDir, env))) warn('service', detail, hint)
    return checks
  }
  const { name, manager } = service
  try {
    const { state, pid, startsAt, restartsCount } = await managerOf(service).state(service)
    if (pid === undefined || pid !== (await runningDaemon(dataDir))?.pid)
      warn('service', `${name} is not running the daemon: ${state}`, 'run `roost service restart`')
    else if (startsAt === 'never') warn('service', `${name} is disabled`, 'run `roost service install`')
    else if (startsAt === 'login' && manager === 'systemd')
      warn('service', `${name} stops when you log out`, 'run `sudo loginctl enable-linger $USER`')
    else checks.push({ name: 'service', state: 'ok', detail: `${name} is ${state}; restarts: ${restartsCount}` })
  } catch (error) {
    warn('service', (error as Error).message, 'see `roost service status`')
  }
  return checks
}
