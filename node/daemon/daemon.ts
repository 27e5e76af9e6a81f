import { runCleanups, startOrUndo } from '../../lib/common/index.ts'
import { markGridState } from '../data/index.ts'
import { startIdleGc } from './idle-gc.ts'
import { declareDeparture } from './membership/index.ts'
import type { DaemonOptions } from './options.ts'
import {
  startAdministration,
  openApi,
  connect,
  describeNode,
  hostPlugins,
  findNeighbours,
  startServices,
  type Administered,
  type DaemonDependencies,
  type StopReason,
} from './parts/index.ts'
import { drain } from './shutdown.ts'

export interface Daemon {
  readonly id: string
  readonly name: string
  readonly grid: string
  readonly addresses: readonly string[]
  readonly api: string
  /** Applies the current configuration files, as far as that is possible without a restart. */
  reload(): Promise<void>
  /** Stops all components in reverse start order, and leaves the grid if requested. Idempotent. */
  stop(how: StopReason): Promise<void>
}

/**
 * Starts a node: data directory, keys, credentials, network, discovery, plugins and API listeners. If a step fails, the
 * earlier steps are undone and its error is rethrown.
 */
export function startDaemon(options: DaemonOptions, dependencies: DaemonDependencies): Promise<Daemon> {
  return startOrUndo(dependencies.log, async (cleanups) => {
    const connected = await connect(options, dependencies, cleanups)
    const described = await describeNode(connected, cleanups)
    const discovering = await findNeighbours(described, cleanups)
    const serving = await startServices(discovering, cleanups)
    const hosting = await hostPlugins(serving, cleanups)
    hosting.trial.requirePlugins(hosting.plugins)
    const parts = await startAdministration(hosting, cleanups)
    const api = await openApi(parts, cleanups)
    if (parts.trial.isOn) {
      await parts.trial.pass()
      parts.maintenance.isOnTrial = false
      parts.announce()
    }
    cleanups.defer(parts.upgrades.start())
    cleanups.defer(startIdleGc(dependencies.log))
    return runningDaemon(parts, api, cleanups)
  })
}

function runningDaemon(parts: Administered, api: string, cleanups: AsyncDisposableStack): Daemon {
  const { options, network, vo, log } = parts
  let stopping: Promise<void> | undefined
  return {
    id: network.self,
    name: options.name,
    grid: vo.name,
    addresses: network.addresses(),
    api,
    reload: () => stopping ?? parts.reloader.reload(),
    stop(how) {
      stopping ??= (async () => {
        await parts.departure
          .beforeStop({ isLeaving: how === 'leave' })
          .catch((error: unknown) => log.error({ error }, 'failed to prepare for the stop'))
        await drain(parts)
        if (how === 'leave') {
          await declareDeparture(parts)
          // A full disk must not keep a machine in the grid.
          await markGridState(options.dataDir, vo.fingerprint).catch((error: unknown) =>
            log.error({ error }, 'failed to record the departure; use a new data directory for another grid'),
          )
          await vo.leave()
        }
        await runCleanups(cleanups, log)
        parts.identity.requireOriginal()
      })()
      return stopping
    },
  }
}
