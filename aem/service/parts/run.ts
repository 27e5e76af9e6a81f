import { join } from 'node:path'
import { LOG_RESERVE, reserveLogSpace } from '../../../lib/common/disk/index.ts'
import { startTask } from '../../../lib/common/index.ts'
import type { Attributes } from '../../../overlay/index.ts'
import { JOB_PLUGIN_ATTRIBUTES, VOLUMES_ATTRIBUTE, type JobPorts } from '../../protocol/index.ts'
import { lendingHoursOf, offerAttributes, offerOf } from '../attribute-offer.ts'
import { GUEST_CHECK_MS } from '../lending/index.ts'
import { offerMetrics } from '../metrics.ts'
import { endJobsOfRemovedMembers } from '../removed-members.ts'
import { UnitSecretSweep } from '../staging/index.ts'
import type { Parts } from './assemble.ts'

/** How often the secrets of ended jobs and units are looked for. */
const SECRET_SWEEP_MS = 10_000
/** A machine that returns may start a cancelled job again, until the cancellation reaches it. */
const CANCELLATION_DELIVERY = { intervalMs: 2_000, keepsPace: true }

/** Takes up the jobs and units of an earlier run, and opens the scheduler to requests. */
export async function recover(parts: Parts, ports: JobPorts): Promise<void> {
  const { host, settings, agent, env, launcher, sharing, lending, logGroups, savedFiles } = parts
  await launcher.ready?.()
  if (settings.ledger !== false && settings.backEnd.kind === 'local' && !host.isClient)
    await sharing.start(host, launcher, settings.ledger)
  await agent.start(env, ports)
  lending?.start()
  await logGroups.start(env)
  await savedFiles.start()
  await parts.inputSweep.load()
  await parts.cancellations.load()
}

/** Starts the work that goes on without requests. */
export async function startUpkeep(parts: Parts): Promise<void> {
  const { host, agent, shutdown, results, savedFiles, records, archive, gpus, launcher } = parts
  void records.refresh()
  if ((await archive.ids('', 1)).length > 0) records.announceNode()
  void gpus?.refresh()
  const unitSecrets = new UnitSecretSweep(parts.units, launcher)
  const tasks = [
    startTask(host, { name: 'job secret removal', intervalMs: SECRET_SWEEP_MS }, (fail) => parts.inputSweep.run(fail)),
    startTask(host, { name: 'unit secret removal', intervalMs: SECRET_SWEEP_MS }, (fail) => unitSecrets.run(fail)),
    startTask(host, { name: 'job cancellation delivery', ...CANCELLATION_DELIVERY }, (fail) =>
      parts.actions.deliverKept(fail),
    ),
    startTask(host, { name: 'job archive trimming', intervalMs: 3_600_000, firstDelayMs: 0 }, () => archive.trim()),
    startTask(host, { name: 'job database reserve', ...LOG_RESERVE }, () =>
      reserveLogSpace(join(host.dataDir, 'database')),
    ),
    startTask(host, { name: 'job proxy lookup', intervalMs: 60_000 }, () => parts.isolation.resolveProxy()),
    startTask(host, { name: 'guest job checks', intervalMs: GUEST_CHECK_MS }, async () => parts.lending?.checkGuests()),
    startTask(host, { name: 'result backup expiry', intervalMs: 60_000 }, () => results.sweep()),
    startTask(host, { name: 'saved file collection', intervalMs: 5 * 60_000 }, (fail) => savedFiles.sweep(fail)),
  ]
  for (const task of tasks) shutdown.background.defer(task.stop)

  shutdown.background.defer(endJobsOfRemovedMembers(host, agent))
  shutdown.background.defer(host.nodes.watch(({ id }) => launcher.nodeChanged(id)))
}

/** Tells the grid what this node offers to jobs. */
export function advertise(parts: Parts): void {
  const { host, settings, agent, files, shutdown, isolation, folders, launcher, lending, capacity, growth } = parts
  const access = (): Attributes => ({
    ...isolation.attributes(),
    ...lending?.attributes(),
    ...folders.shared.attributes(isolation.confinesOthers ? (host.trust.user ?? '') : undefined),
  })
  const changing = { attributes: (): Attributes => ({ ...launcher.attributes(), ...access() }) }
  const stopOffering = offerAttributes(host, changing, (measured = {}) => ({
    ...offerOf(agent, launcher, measured),
    ...lendingHoursOf(host),
    ...((settings.cores ?? lending?.limits?.cores) !== undefined && { JobCores: capacity.cores }),
    ...((settings.memoryBytes ?? lending?.limits?.memoryBytes) !== undefined && {
      JobMemory: capacity.memoryBytes,
    }),
    ...JOB_PLUGIN_ATTRIBUTES,
    ...access(),
    ...(files && { [VOLUMES_ATTRIBUTE]: true }),
  }))
  shutdown.background.defer(stopOffering)
  offerMetrics(host, agent, growth)
}
