import { existsSync } from 'node:fs'
import type { Logger } from 'pino'
import { migrateDataDirectory } from '../../../migrations/data/index.ts'
import type { Discovery, Runtime } from '../../../overlay/index.ts'
import type { DaemonAudit } from '../../audit/index.ts'
import {
  openDataDirectory,
  readMarker,
  requireStartable,
  switchGridState,
  type DataDirectory,
  type Marker,
} from '../../data/index.ts'
import { readClientMode, saveClientMode } from '../../gateway/index.ts'
import { IdentityGuard } from '../../identity/index.ts'
import { createRuntime, loadOrCreateKey, type Key } from '../../keys/index.ts'
import { enterGrid, type JoinedGrid } from '../grid.ts'
import { findManagedFile, withManaged, type ManagedFile } from '../management.ts'
import { declareMode } from '../membership/index.ts'
import { prepareEphemeralStart, requireLendingOnly } from '../ephemeral-start.ts'
import type { DaemonOptions } from '../options.ts'
import { configureLog } from '../reload.ts'
import { Trial } from '../trial.ts'
import type { DaemonDependencies } from './dependencies.ts'

/** A client opens no port for peers, and has nothing to advertise. */
const CLIENT_OPTIONS = { listen: [], announce: [], sensors: {}, software: [] } as const

export interface Connected extends JoinedGrid {
  readonly options: DaemonOptions
  readonly dependencies: DaemonDependencies
  readonly log: Logger
  readonly startedAtMs: number
  readonly data: DataDirectory
  readonly restoredMarker: Marker<'restored.json'> | undefined
  readonly managed: ManagedFile | undefined
  readonly isClient: boolean
  readonly isFirstStart: boolean
  readonly nodeKey: Key
  readonly runtime: Runtime
  readonly identity: IdentityGuard
  readonly trial: Trial
  readonly observers: NetworkObservers
}

/** What names peers and records refusals for the network. Both need the network, so they are set after it starts. */
interface NetworkObservers {
  discovery?: Discovery
  audit?: DaemonAudit
}

/** Locks the data directory, loads keys and credentials, and starts the network. */
export async function connect(
  given: DaemonOptions,
  dependencies: DaemonDependencies,
  cleanups: AsyncDisposableStack,
): Promise<Connected> {
  const { log } = dependencies
  const startedAtMs = Date.now()
  requireStartable(given.dataDir)
  const data = await openDataDirectory(given.dataDir)
  cleanups.defer(() => data.close())
  const trial = new Trial(data.path)
  await migrateDataDirectory(data.path)
  // An earlier release may have been interrupted in a restore.
  requireStartable(data.path)
  if (given.ephemeral) await prepareEphemeralStart(given)
  const restoredMarker = readMarker(data.path, 'restored.json')
  const isClient = await readClientMode(given)
  const own: DaemonOptions = { ...given, isClient, ...(isClient && CLIENT_OPTIONS) }
  const isFirstStart = !existsSync(data.file('node.key'))
  const nodeKey = await loadOrCreateKey(data.file('node.key'))
  const runtime = createRuntime(nodeKey)
  const identity = new IdentityGuard({ ...own, nodeKey, runtime, log })
  const observers: NetworkObservers = {}
  const joined = await enterGrid(own, {
    data,
    nodeKey,
    identity,
    trial,
    runtime,
    log,
    peerName: (peer) => observers.discovery?.get(peer)?.name ?? peer,
    onRefused: (action, peer, error) => observers.audit?.refused(action, peer, error),
  })
  const { vo, network, link, migration, contacts } = joined
  cleanups.defer(() => link.stop())
  cleanups.defer(() => network.stop())
  cleanups.defer(() => migration.stop())
  await migration.enrol(network, contacts, own.connect ?? [])
  if (given.ephemeral) requireLendingOnly(vo)
  await switchGridState(data, vo.fingerprint)
  const managed = await findManagedFile(own.dataDir, dependencies.builtInPlugins)
  const options = await withManaged(own, managed, log)
  if (options.managed) configureLog(dependencies, options)
  await saveClientMode(data.path, isClient)
  await options
    .onJoined?.()
    .catch((error: unknown) => log.warn({ error }, 'failed to record the flags for the next start'))
  declareMode({ vo, network, log }, isClient)

  return {
    ...joined,
    options,
    dependencies,
    log,
    startedAtMs,
    data,
    restoredMarker,
    managed,
    isClient,
    isFirstStart,
    nodeKey,
    runtime,
    identity,
    trial,
    observers,
  }
}
