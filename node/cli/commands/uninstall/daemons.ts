import { readdirSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Fetch } from '../../../../overlay/contract/index.ts'
import type { Status } from '../../../api/index.ts'
import { socketFetch } from '../../../client/index.ts'
import { contextDataRoots, SOCKET_NAME } from '../../../data/index.ts'
import { findService, isShim, usesDirectory, type LocalProcess, type Service } from '../../../service/index.ts'
import { get } from '../../request.ts'
import type { Session } from '../../session.ts'
import { findJobRoute } from '../isolation.ts'
import { runningDaemon } from '../own-daemon.ts'
import { ownSettings } from '../own-settings.ts'

/** One of the user's daemons on this machine, which need not be running. */
export interface OwnDaemon {
  readonly dataDir: string
  readonly service: Service | undefined
  readonly status: Status | undefined
  readonly fetch: Fetch
  /** When each of its running jobs started. A job without a start time counts as old. */
  readonly jobStartsMs: readonly number[]
}

/** Finds the daemons of all contexts, and of the selected data directory. */
export async function findOwnDaemons(session: Session, processes: readonly LocalProcess[]): Promise<OwnDaemon[]> {
  const { host, signal } = session
  const [first, contexts] = contextDataRoots(host.env)
  const others = existsSync(contexts) ? readdirSync(contexts).map((id) => join(contexts, id)) : []
  const dataDirs = new Set([(await ownSettings(session, {})).dataDir, first, ...others])
  const { plugin, route } = await findJobRoute(session, 'unitsRoute')
  const describe = async (dataDir: string): Promise<OwnDaemon> => {
    const status = await runningDaemon(dataDir)
    const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: 'try again' })
    const runsJobs =
      !status?.isClient && status?.plugins.some(({ name, state }) => name === plugin && state === 'running')
    type Units = { nodes: { units: { startedAtMs?: number }[] }[] }
    // Jobs outlive a stopped daemon. A running one also knows the jobs that it has passed to a batch system.
    const jobs = runsJobs
      ? (await get<Units>({ fetch }, `${route}/${status?.id}`)).nodes.flatMap(({ units }) => units)
      : processes.filter((one) => isShim(one) && usesDirectory(one, dataDir))
    const jobStartsMs = jobs.map(({ startedAtMs = 0 }) => startedAtMs)
    return { dataDir, service: findService(dataDir, host.env), status, fetch, jobStartsMs }
  }
  return Promise.all([...dataDirs].map(describe))
}
