import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { describeFailedPlugins, socketFetch, type StartedDaemon } from '../../client/index.ts'
import { LOG_NAME, SOCKET_NAME } from '../../data/index.ts'
import type { DoctorReply } from '../../surface/index.ts'
import { printAddresses } from '../addresses.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import type { LendingReport } from '../../lending/index.ts'
import { describeOffer } from './offer.ts'

/**
 * Prints the identity and warnings of a daemon that was started in the background. Throws `PLUGIN_FAILED` if a plugin
 * did not start. The daemon keeps running then, because other nodes may depend on its remaining plugins.
 */
export async function reportStart(
  { output, signal }: Session,
  { pid, status }: StartedDaemon,
  { hasJoined }: { readonly hasJoined: boolean },
): Promise<void> {
  const { dataDir } = status
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: `see ${join(dataDir, LOG_NAME)}` })
  const lending = status.isClient ? undefined : await get<LendingReport>({ fetch }, '/node/offer')
  const warnings = [
    ...(lending?.warnings ?? []),
    ...status.plugins.flatMap((plugin) => plugin.warnings ?? []),
    ...(hasJoined ? await fetchJobRightsWarnings(fetch) : []),
  ]
  output.document({
    id: status.id,
    name: status.name,
    pid,
    dataDir: status.dataDir,
    addresses: status.addresses,
    grid: status.grid,
    ...(status.isClient && { isClient: true }),
    lending,
    warnings,
  })
  output.line(`node     ${status.name} (${status.id})`)
  output.line(`grid     ${status.grid.name} (${status.grid.fingerprint.slice(0, 16)})`)
  if (status.isClient) output.line('mode     client: runs and stores nothing, and only dials out')
  else printAddresses(output, status.addresses, 9)
  output.line(`log      ${status.dataDir}/${LOG_NAME}`)
  if (lending) {
    output.line(`lends    ${describeOffer(lending)}`)
    output.line('         change it with `roost node offer`; take the machine back with `roost node pause`')
  }
  for (const warning of warnings) output.progress(`warning: ${warning}`)
  const failures = describeFailedPlugins(status)
  if (failures.length > 0)
    throw new RoostError('PLUGIN_FAILED', failures.join('; '), {
      hint: 'the rest of the daemon is running; fix the cause, then run `roost down` and `roost up --detach`',
    })
}

/** Asks the daemon whether other members' jobs will run as its own user. The job plugin provides this check. */
async function fetchJobRightsWarnings(fetch: Session['fetch']): Promise<string[]> {
  const { checks } = await get<DoctorReply>({ fetch }, '/doctor')
  return checks.filter(({ name }) => name === 'job rights').map(({ detail, hint }) => `${detail}; ${hint}`)
}
