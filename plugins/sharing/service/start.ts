import { setMaxListeners } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Host, PluginCheck, RunningPlugin } from '../../../overlay/contract/index.ts'
import { runTask, type GroupState } from '../../../overlay/index.ts'
import { DEFAULT_SPACE, PERSONAL_GROUP, SPACE_KIND, SPACE_NAMES_COUNT_MAX, SpaceHost } from '../protocol/index.ts'
import { Permissions } from './permissions.ts'
import { sharingRoutes } from './routes.ts'
import type { SharingApi } from './api.ts'

const PREPARE_MS = 10_000

/** Opens this node's replicas of spaces. The rest of the plugin is loaded by the first request. */
export async function startSharing(host: Host): Promise<RunningPlugin> {
  const [draining, stopping] = [new AbortController(), new AbortController()]
  setMaxListeners(0, stopping.signal)
  const sleep = (delayMs: number): Promise<void> => delay(delayMs, undefined, { signal: stopping.signal })
  const permissions = new Permissions(host)
  let loaded: Promise<SharingApi> | undefined
  const api = (): Promise<SharingApi> =>
    (loaded ??= import('./api.ts').then(
      (module) => new module.SharingApi({ host, replicas, permissions, sleep, draining: draining.signal }),
    ))
  const replicas: SpaceHost = new SpaceHost({
    runtime: host.runtime,
    groups: host.groups,
    nodes: host.nodes,
    log: host.log,
    sleep,
    authorize: (request, peer, state) => permissions.authorize(request, peer, state),
    canHost: async (node, name) => (await api()).spaces.canHost(node, name),
  })
  await replicas.start()
  const isWanted = (): boolean =>
    oldDefaultOf(host) !== undefined && !existsSync(join(host.dataDir, 'names', PERSONAL_GROUP))
  if (isWanted()) {
    const task = { name: 'default spaces', intervalMs: PREPARE_MS, isQuiet: true, isWanted }
    void runTask({ runtime: host.runtime, log: host.log, sleep }, task, () => preparePersonal(host, api))
  }
  return {
    routes: sharingRoutes(api),
    gridChecks: () => checkNames(host.dataDir),
    drain() {
      draining.abort()
      replicas.drain()
    },
    async stop() {
      draining.abort()
      stopping.abort()
    },
  }
}

/**
 * Creates the group of the personal spaces in a grid that has used the old default space. Its members could rely on
 * their default space at night, when there is no majority for this.
 */
async function preparePersonal(host: Host, api: () => Promise<SharingApi>): Promise<void> {
  if (oldDefaultOf(host)?.role !== 'leader') return
  const { spaces } = await api()
  await spaces.find({ group: PERSONAL_GROUP }, host.self)
}

function oldDefaultOf({ groups }: Host): GroupState | undefined {
  return groups.list().find(({ kind, name }) => kind === SPACE_KIND && name === DEFAULT_SPACE)
}

/** Warns once 80% of the grid's space names have been used. */
async function checkNames(dataDir: string): Promise<PluginCheck[]> {
  const directory = join(dataDir, 'names')
  if (!existsSync(directory)) return []
  const { NameRecords } = await import('../../../lib/common/groups/index.ts')
  const names = new NameRecords(directory).names()
  if (names.length < 0.8 * SPACE_NAMES_COUNT_MAX) return []
  const detail = `${names.length} of ${SPACE_NAMES_COUNT_MAX} are used, including those of removed spaces`
  const hint = `give new spaces the names of removed ones, which needs no further name; ${directory} lists them all`
  return [{ name: 'space names', state: 'warning', detail, hint }]
}
