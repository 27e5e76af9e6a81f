import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { Discovery } from '../../overlay/index.ts'
import type { PluginHost } from '../host/index.ts'
import type { Network } from '../net/index.ts'
import type { DaemonGroups } from '../replica/index.ts'
import type { Intake } from './intake.ts'

/** How long leave messages have to reach peers before connections close. */
const GOODBYE_MS = 300
/** How long in-flight requests may continue during shutdown. Nearly all requests take less than 1 s. */
const DRAIN_MS_MAX = 8_000

export interface DrainedParts {
  readonly discovery: Discovery
  readonly network: Network
  readonly plugins: PluginHost
  readonly groups: DaemonGroups
  readonly intake: Intake
  readonly log: Logger
}

/**
 * Rejects new work, announces the departure, transfers leadership and waits for in-flight requests. The listeners close
 * only afterwards, so accepted requests get their responses.
 */
export async function drain({ discovery, network, plugins, groups, intake, log }: DrainedParts): Promise<void> {
  intake.close()
  plugins.drain()
  discovery.leave()
  const goodbye = network.connected().length > 0 ? sleep(GOODBYE_MS) : undefined
  await Promise.all([goodbye, groups.resign(), intake.idle(DRAIN_MS_MAX)])
  const { inFlightCount } = intake
  if (inFlightCount > 0) log.warn({ underWayCount: inFlightCount }, 'drain timed out; aborting in-flight requests')
}
