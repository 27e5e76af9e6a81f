import { join } from 'node:path'
import type { IsolationReport } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { AvailabilityReport, Status } from '../../api/index.ts'
import { describeFailedPlugins, socketFetch, type StartedDaemon } from '../../client/index.ts'
import { LOG_NAME, SOCKET_NAME } from '../../data/index.ts'
import { printAddresses } from '../addresses.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import type { LendingReport } from '../../lending/index.ts'
import { describeAvailability } from './availability-text.ts'
import { bootText, describeBoot, findSetupProblems, SETUP_HINT, type BootReport } from './boot.ts'
import { describeIsolation, findIsolationRoute } from './isolation.ts'
import { describeOffer } from './offer.ts'

interface Start {
  readonly hasJoined: boolean
  readonly hadGrid: boolean
  readonly wasRunning: boolean
}

/**
 * Says what a daemon that was started in the background lends, what to do next and what is wrong.
 * Throws `PLUGIN_FAILED` if a plugin
 * did not start. The daemon keeps running then, because other nodes may depend on its remaining plugins.
 */
export async function reportStart(
  { host, globals, output, signal }: Session,
  { pid, status, wasRunning = false }: StartedDaemon,
  { hasJoined, hadGrid, hasBootError }: Omit<Start, 'wasRunning'> & { readonly hasBootError?: boolean },
): Promise<void> {
  const { dataDir } = status
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: `see ${join(dataDir, LOG_NAME)}` })
  const lending = status.isClient ? undefined : await get<LendingReport>({ fetch }, '/node/offer')
  const availability = status.isClient ? undefined : await get<AvailabilityReport>({ fetch }, '/node/availability')
  const jobs = await findIsolationRoute({ host })
  const runsJobs =
    !status.isClient && status.plugins.some(({ name, state }) => name === jobs.plugin && state === 'running')
  const isolation = runsJobs ? await get<IsolationReport>({ fetch }, jobs.route) : undefined
  // An owner who has opted out is reminded only on joining.
  const isWarned = isolation?.hint && (hasJoined || isolation.state === 'unavailable')
  const boot = await describeBoot(dataDir, host.env)
  const maySleep = availability?.kind === 'sometimes' && !wasRunning
  const warnings = [
    ...(status.grid.isRevoked
      ? [`this machine is no longer in the grid ${status.grid.name}; see \`roost doctor\``]
      : []),
    ...(status.isClient && hasJoined ? await checkGateway(fetch) : []),
    ...findSetupProblems(dataDir, host.env, { maySleep }).map((problem) => `${problem}; ${SETUP_HINT}`),
    ...(lending?.warnings ?? []),
    ...(isWarned ? [`${isolation.detail}; ${isolation.hint}`] : []),
  ]
  output.document({
    id: status.id,
    name: status.name,
    pid,
    wasRunning,
    dataDir: status.dataDir,
    addresses: status.addresses,
    grid: status.grid,
    ...(status.isClient && { isClient: true }),
    boot,
    availability,
    lending,
    warnings,
  })
  output.line(headline(status, boot, { hasJoined, hadGrid, wasRunning }))
  // The caller's error gives the reason.
  if (boot.startsAt !== 'boot' && !hasBootError) output.line(bootText(boot))
  if (status.isClient) output.line('it is a client, which lends nothing')
  else if (status.grid.isRevoked) output.line('it lends nothing')
  else if (lending) output.line(`it lends ${describeOffer(lending)}; change that with \`roost node offer\``)
  const [summary, ...network] = hasJoined && isolation && !isWarned ? describeIsolation(isolation) : []
  if (summary !== undefined) output.progress(summary)
  if (globals.verbose) {
    for (const line of network) output.progress(line)
    output.line(`node     ${status.name} (${status.id})`)
    output.line(`grid     ${status.grid.name} (${status.grid.fingerprint.slice(0, 16)})`)
    if (!status.isClient) printAddresses(output, status.addresses, 9)
    output.line(`log      ${status.dataDir}/${LOG_NAME}`)
    output.line(`boot     ${bootText(boot)}`)
    if (availability) output.line(`online   ${describeAvailability(availability)}`)
  }
  for (const warning of warnings) output.progress(`warning: ${warning}`)
  const failures = describeFailedPlugins(status)
  if (failures.length > 0)
    throw new RoostError('PLUGIN_FAILED', failures.join('; '), {
      hint: 'the rest of the daemon is running; fix the cause, then run `roost down` and `roost up --detach`',
    })
}

function headline({ name, grid }: Status, { startsAt }: BootReport, { hasJoined, hadGrid, wasRunning }: Start): string {
  const boot = startsAt === 'boot' ? ', and starts at boot' : ''
  if (hasJoined) return `${name} has joined the grid ${grid.name}${boot}; next, see the others with \`roost nodes\``
  if (!hadGrid) return `${name} has created the grid ${grid.name}${boot}; next, add a machine with \`roost invite\``
  return `${name} is ${wasRunning ? 'already ' : ''}running in the grid ${grid.name}${boot}; see \`roost status\``
}

/** Waits until a new client has found a gateway. Returns a warning if it finds none. */
function checkGateway(fetch: Session['fetch']): Promise<string[]> {
  return get({ fetch }, '/gateway').then(
    () => [],
    ({ message, hint }: RoostError) => [`${message}; ${hint}`],
  )
}
