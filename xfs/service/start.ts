import { join } from 'node:path'
import { alignToTick, repeat } from '../../lib/common/index.ts'
import { StateFile, StateTable } from '../../lib/common/disk/index.ts'
import type { Host, PluginCheck, RunningPlugin, VolumeOwners, VolumeStatus } from '../../overlay/contract/index.ts'
import { LEARNERS_MAX, replicasOf, RoostError, shape, VOTERS_MAX, type Attributes } from '../../overlay/index.ts'
import {
  advertiseLeaderless,
  ParcelQueue,
  ParcelWriter,
  Capabilities,
  CatalogInspector,
  Collector,
  ConflictWatch,
  Copies,
  countDegraded,
  Dissolver,
  DRAINING_ATTRIBUTE,
  FileHandles,
  FileReader,
  FILES_POLICY_SCHEMA,
  FileWriter,
  FREE_SPACE_ATTRIBUTE,
  Losses,
  measureStore,
  mergeRecordsShape,
  OfflineWork,
  Reclaimer,
  Repair,
  RepairLoop,
  SetAsideMerges,
  Stores,
  Volumes,
  Witnesses,
  type Catalog,
  type DataHost,
  type Health,
  type MergeRecords,
  type ObjectStore,
} from '../protocol/index.ts'
import { volumeCipher } from '../encryption/index.ts'
import { objectHash } from '../store/index.ts'
import { startTransport } from '../transport/index.ts'
import { asRoutes } from './app.ts'
import { archiveRoutes, Archives, readArchives, RemoteArchives } from './archives/index.ts'
import { BranchFiles } from './branch-files.ts'
import { checkNames, nameWarnings } from './clash-reports.ts'
import { checkDisks, openDisks } from './disks.ts'
import { gridFiles } from './granted-volume.ts'
import { Files } from './files.ts'
import { groupRoutes } from './group-routes.ts'
import { lockRoutes } from './lock-routes.ts'
import { Locking } from './locking.ts'
import { Members, signAsUser } from './members.ts'
import { mergeRoutes } from './merge-routes.ts'
import { grantedMounts, serveMounts } from './mount-routes.ts'
import { NameClaims } from './name-claims.ts'
import { nameRoutes } from './name-routes.ts'
import { checkOfflineWork, offlineRoutes, offlineWarnings } from './offline-routes.ts'
import { Parts } from './parts.ts'
import { fileRoutes } from './routes.ts'
import { lazyGateway, s3Routes } from './s3-routes.ts'
import { Scrubbing } from './scrubbing.ts'
import { checkConflicts, conflictRoutes, conflictWarnings } from './conflict-routes.ts'
import { historyRoutes } from './history-routes.ts'
import { snapshotRoutes } from './snapshot-routes.ts'
import { spaceRoutes, StoreSpaces } from './space-routes.ts'
import { transferRoutes, Transfers } from './transfers/index.ts'
import { treeRoutes } from './trees/index.ts'
import { removalRoutes } from './removal-routes.ts'
import { requireValidRepairRate } from './repair-rate.ts'
import { fileTables } from './tables.ts'
import { TemporaryUrls } from './temporary-urls.ts'
import { VolumeMaintenance } from './maintenance.ts'
import { maintenanceRoutes } from './maintenance-routes.ts'
import { catalogCreatorOf, catalogRoutes } from './catalog-routes.ts'

/** How often to compare catalogs with the roster. Polling also covers elections and catalogs that were down. */
const CHECK_MS = 2_000
/** The number of copies that a volume gets by default in a grid with enough stores. */
const COPIES_ADVISED = 3

/** Starts the file plugin by connecting the protocols in `xfs/protocol` to the local disk and the daemon's network. */
export async function startFiles(pluginHost: Host): Promise<RunningPlugin> {
  requireValidRepairRate(pluginHost.config)
  const configured = readArchives(pluginHost)
  const stopping = new AbortController()
  const claims = new NameClaims(pluginHost)
  const host = {
    ...dataHost(pluginHost, stopping.signal),
    createCatalogElsewhere: catalogCreatorOf(pluginHost),
    claimName: (name: string) => claims.claim(name),
  }
  pluginHost.policy.declare(FILES_POLICY_SCHEMA)
  const volumes: Volumes = new Volumes(host, () => transport.objects)
  const pollingHost = { ...host, sleep: (delayMs: number) => host.sleep(alignToTick(delayMs)) }
  const dissolver = new Dissolver(pollingHost, volumes, { keptCount: emptyCatalogsOf(pluginHost) })
  const losses = new Losses(volumes)
  const compare = (): void =>
    void collector.compareAll().catch((error: unknown) => {
      if (!stopping.signal.aborted) host.log.warn({ error }, 'failed to compare the store with the catalogs')
    })
  const { disks, capacityBytes } = await openDisks(pluginHost, losses, compare)
  const { store } = disks
  const replicas = shape.list(shape.peerId, VOTERS_MAX + LEARNERS_MAX)
  const witnesses = new Witnesses(host, new StateTable(join(pluginHost.dataDir, 'witnesses'), replicas, host.log))
  const { check } = new Capabilities(host, volumes, witnesses)
  const collector = new Collector({ host, store, volumes, losses, witnesses })
  const excessBytes = (): number => {
    const { lending } = pluginHost
    return store.usage.usedBytes - Math.min(capacityBytes, lending?.disk.isStoreOver ? lending.storeBytesMax : Infinity)
  }
  const reclaimer = new Reclaimer({ host, store, volumes, collector, excessBytes })
  const spaces = new StoreSpaces(pluginHost, () => measureStore(host, store, volumes))
  const transport = startTransport({ host: pluginHost, store, check, reclaimer })
  const stores = new Stores(host)
  const parts = { host, objects: transport.objects, stores }
  const fileAccess = {
    host,
    volumes,
    reader: new FileReader(parts, { local: host.self }),
    writer: new FileWriter({ ...parts, measure: (node) => spaces.of(node) }),
  }
  const storage = new BranchFiles(pluginHost.dataDir)
  const offline = new OfflineWork({ ...fileAccess, storage, store, stores, collector })
  volumes.offline = offline
  await offline.load()
  const files = new Files({ ...fileAccess, host: pluginHost, stores })
  const temporaryUrls = new TemporaryUrls({ host: pluginHost, files })
  const handles = new FileHandles({ ...fileAccess, stores })
  const repair = new Repair(parts)
  const copies = new Copies(parts)
  const repairLoop = new RepairLoop({ host: pollingHost, volumes, repair, copies, stores })
  const merges = new SetAsideMerges({
    ...fileAccess,
    host: pollingHost,
    records: new StateFile<MergeRecords>({
      path: join(pluginHost.dataDir, 'merges.json'),
      version: 1,
      parse: (value) => mergeRecordsShape(value, 'merges'),
      onDamage: { type: 'set-aside', log: host.log },
    }),
  })
  await volumes.keep(
    {
      health: (volume) => repair.health(volume),
      damaged(volume, copy) {
        const isNew = repair.damaged(volume, copy)
        if (isNew) repairLoop.checkSoon()
      },
      losses: (volume) => repair.losses(volume),
      requestRepair: () => repairLoop.checkSoon(),
    },
    new CatalogInspector(host, stores, store, (volume) => merges.cipherOf(volume)),
    () => merges.notes(),
  )
  void collector.run({ isFirstStart: pluginHost.isFirstStart })
  const conflicts = new ConflictWatch(pollingHost, volumes, () => pluginHost.trust.user)
  for (const loop of [reclaimer, dissolver, merges, conflicts]) void loop.run()
  void offline.recordFormerConflicts((volume) => signAsUser(pluginHost, volume))
  void volumes.clashes.run(() => volumes.isInUse)
  const firstComparison = setTimeout(() => {
    // A leader forgets the losses when it restarts.
    if (volumes.localReplicas().length > 0 || disks.all.some(({ problem }) => problem)) compare()
  }, CHECK_MS).unref()
  const stopOffering = host.nodes.offer('xfs', () => ({
    ...storeAttributesOf(pluginHost, store, capacityBytes),
    ...advertiseLeaderless(host, volumes.localReplicas()),
  }))
  pluginHost.metrics.gauge('store_used_bytes', "Bytes used by this node's object store", () => store.usage.usedBytes)
  pluginHost.metrics.gauge(
    'store_objects_count',
    "Number of objects in this node's store",
    () => store.usage.objectsCount,
  )
  pluginHost.metrics.gauge(
    'second_requests_count',
    'Hedged reads sent to a second store because the first was slow',
    () => fileAccess.reader.hedging.hedgedCount,
  )
  const stopFollowing = followHandovers(pluginHost, volumes)
  const maintenance = new VolumeMaintenance({ host, volumes, copies, stores })
  const scrubbing = new Scrubbing({ host: pluginHost, store, collector })
  const archives = new Archives({ ...fileAccess, host: pluginHost, stores }, configured)
  const remote = new RemoteArchives(pluginHost)
  const transfers = await Transfers.open({ host: pluginHost, files, archives }, join(pluginHost.dataDir, 'transfers'))
  const members = new Members(pluginHost.trust, pluginHost.runtime, (name) =>
    volumes.clashes.list().some((one) => one.name === name),
  )
  const parcels = new ParcelWriter({ ...fileAccess, stores })
  const mounts = await serveMounts({ ...fileAccess, stores, members, parcels }, pluginHost.dataDir)
  const s3 = await lazyGateway(pluginHost, {
    ...fileAccess,
    smallPuts: new ParcelQueue(parcels),
    memberName: (id) => pluginHost.trust.members?.get(id)?.name ?? id,
    makeVolume: (name, member) => files.make({ name }, member),
  })
  return {
    services: {
      files: {
        ...gridFiles({ ...fileAccess, handles, copies, archives: remote }),
        mergeOffline: (volume: string) => offline.mergeNow(volume),
        mounts: grantedMounts(
          pluginHost.dataDir,
          () => pluginHost.nodes.get(pluginHost.runtime.self)?.name ?? pluginHost.runtime.self,
        ),
      },
      'roost.volume-status': volumeStatus(volumes, repair),
      'roost.file-tables': fileTables(pluginHost, files),
      'roost.volume-owners': {
        list: () => files.volumes(),
        get: (name) => files.volume(name),
        async replicasOf(name) {
          const { signers, standbys = [] } = await volumes.of(name).query('signers', { type: 'signers' })
          return signers.filter((node) => !standbys.includes(node))
        },
      } satisfies VolumeOwners,
    },
    routes: asRoutes(
      [
        fileRoutes({ files, parts: new Parts({ host, volumes, handles }), members }),
        lockRoutes({ locking: new Locking({ host, volumes }), members }),
        historyRoutes({ files, members }),
        conflictRoutes({ files, members }),
        maintenanceRoutes({ maintenance, scrubbing, disks, members }),
        removalRoutes({ host, volumes, members }),
        snapshotRoutes({ host, volumes, members }),
        mergeRoutes({ merges, offline, members }),
        spaceRoutes(spaces),
        transferRoutes({ transfers, members, files }),
        archiveRoutes({ self: host.self, archives, remote, transfers, members, files }),
        treeRoutes({ files, members, parcels }),
        nameRoutes({ files, temporaryUrls, members }),
        s3Routes(s3),
        mounts.app,
        offlineRoutes(offline),
        catalogRoutes(volumes, members),
        claims.routes(),
        groupRoutes({ host, volumes, members }),
      ],
      transport.routes,
    ),
    checks: () => [
      ...checkDisks(disks),
      ...s3.checks(),
      ...mounts.checks(),
      ...checkOfflineWork(offline),
      ...checkNames(pluginHost, volumes.clashes.list()),
    ],
    warnings: () => [
      ...offlineWarnings(offline),
      ...conflictWarnings(conflicts),
      ...nameWarnings(volumes.clashes.list()),
    ],
    gridChecks: async () =>
      (await Promise.all([checkVolumes(volumes, repair, stores), checkConflicts(conflicts)])).flat(),
    async stop() {
      clearTimeout(firstComparison)
      await s3.stop()
      await transfers.stop()
      await temporaryUrls.close()
      repairLoop.stop()
      stopping.abort()
      stopOffering()
      stopFollowing()
      await transport.close()
      await disks.close()
    },
  }
}

function dataHost(
  { quotas, self, audit, runtime, nodes, groups, log, trust, policy }: Host,
  signal: AbortSignal,
): DataHost {
  return {
    ...{ self, audit, runtime, nodes, groups, log, trust, policy },
    quotas,
    hash: objectHash,
    cipher: volumeCipher,
    sleep: sleeperOf(signal),
  }
}

/**
 * Creates an abortable `sleep`. Thousands of sleepers share one listener, because adding a listener takes linear time.
 */
function sleeperOf(signal: AbortSignal): DataHost['sleep'] {
  const sleeping = new Set<() => void>()
  signal.addEventListener('abort', () => sleeping.forEach((wake) => wake()))
  return async (delayMs) => {
    const { promise, resolve: wake } = Promise.withResolvers<void>()
    const timer = setTimeout(wake, delayMs).unref()
    sleeping.add(wake)
    if (!signal.aborted) await promise
    sleeping.delete(wake)
    clearTimeout(timer)
    if (signal.aborted) throw new RoostError('CANCELLED', 'this node is shutting down')
  }
}

function emptyCatalogsOf({ config: { 'empty-catalogs': count } }: Host): number | undefined {
  if (count === undefined || (typeof count === 'number' && Number.isInteger(count) && count >= 0)) return count
  throw new RoostError('CONFIG_MALFORMED', 'plugins.xfs.empty-catalogs must be a whole number, 0 or more')
}

/**
 * Reports whether this node's store should be emptied: its capacity is 0, it holds more than the machine lends, or the
 * node is drained indefinitely and its jobs are moved away.
 */
function isDraining({ maintenance, lending, runtime }: Host, capacityBytes: number): boolean {
  const isDrained = maintenance
    .windows()
    .some(({ fromMs, untilMs, movesOut }) => movesOut && untilMs === undefined && fromMs <= runtime.wallMs)
  return isDrained || capacityBytes === 0 || lending?.disk.isStoreOver === true
}

/** Returns the node attributes that advertise this node's store. */
export function storeAttributesOf(
  host: Host,
  store: ObjectStore,
  capacityBytes: number,
): Readonly<Record<string, number | boolean>> {
  const { freeBytes, objectsCount } = store.usage
  if (!isDraining(host, capacityBytes)) return { [FREE_SPACE_ATTRIBUTE]: freeBytes }
  return { [FREE_SPACE_ATTRIBUTE]: 0, [DRAINING_ATTRIBUTE]: objectsCount > 0 }
}

/** Applies the roster's handovers to the catalogs that this node leads. Returns a function that stops doing so. */
function followHandovers({ self, runtime, trust, log }: Host, volumes: Volumes): () => void {
  const busy = new Set<string>()
  const check = (): void => {
    for (const { volume, catalog } of volumes.led()) {
      const [change] = catalog.pendingHeirs()
      if (!change || busy.has(volume.name)) continue
      busy.add(volume.name)
      volume
        .execute('done', { type: 'set-heir', ...change, by: self, atMs: Math.floor(runtime.wallMs) })
        .catch((error: unknown) => log.debug({ volume: volume.name, error }, 'failed to apply a handover; will retry'))
        .finally(() => busy.delete(volume.name))
    }
  }
  const timer = repeat(check, CHECK_MS)
  const unwatch = trust.members?.watch(check)
  return () => {
    timer.stop()
    unwatch?.()
  }
}

/** Describes volumes for alert rules, from the results of the repair loop. */
function volumeStatus(volumes: Volumes, repair: Repair): VolumeStatus {
  return {
    led: () => [
      ...volumes.takeDissolvedNames().map((name) => ({ name, replicas: [] })),
      ...volumes.catalogs.flatMap(({ removedName: name }) =>
        name !== undefined && volumes.of(name).group?.role === 'leader' ? [{ name, replicas: [] }] : [],
      ),
      ...volumes.led().map(({ volume: { name, group }, catalog }) => ({
        name,
        replicas: replicasOf(group?.configuration),
        attributes: attributesOf(catalog, repair),
      })),
    ],
  }
}

function attributesOf({ volume }: Catalog, repair: Repair): Attributes | undefined {
  const health = volume && repair.health(volume.id)
  if (!volume || !health) return undefined
  const lacking = health.byCopies.slice(0, volume.copiesCount)
  const degradedCount = countDegraded(health, volume.copiesCount)
  const fewest = degradedCount === 0 ? -1 : lacking.findIndex((count) => count > 0)
  return {
    Copies: fewest === -1 ? volume.copiesCount : fewest,
    WantedCopies: volume.copiesCount,
    Objects: health.objectsCount,
    DegradedObjects: degradedCount,
    DamagedFiles: damagedCountOf(health),
    Size: health.bytes,
    ...(volume.quotaBytes !== undefined && { Quota: volume.quotaBytes }),
  }
}

function damagedCountOf({ damaged }: Pick<Health, 'damaged'> = {}): number {
  return damaged ? damaged.filesCount + damaged.snapshotFilesCount : 0
}

/**
 * Reports damaged files. Warns about volumes with fewer copies than the grid could hold, among those whose catalog is on this node, unless
 * their owner is known to have chosen that number.
 */
export async function checkVolumes(volumes: Volumes, repair: Repair, stores: Stores): Promise<PluginCheck[]> {
  const local = volumes
    .hosted()
    .flatMap(({ volume: { name }, catalog: { volume } }) => (volume ? { ...volume, name } : []))
  const mayGrow = local.some(({ copiesCount, goal }) => copiesCount < (goal?.copiesCount ?? COPIES_ADVISED))
  if (mayGrow) await stores.renew()
  const storesCount = mayGrow ? Math.min(COPIES_ADVISED, (await stores.offers()).length) : 0
  const remote = new Map(local.map(({ name }) => [name, volumes.of(name).probeHealth()]))
  const checks: PluginCheck[] = []
  for (const { id, name, copiesCount, goal, where } of local) {
    const matchingCount = where ? (await stores.matching(where).offersFor(Infinity)).length : Infinity
    const possibleCount = Math.min(storesCount, matchingCount)
    const warn = (detail: string, hint: string): number =>
      checks.push({ name: `volume ${name}`, state: 'warning', detail, hint })
    const copies = `${copiesCount} ${copiesCount === 1 ? 'copy' : 'copies'}`
    if (copiesCount < Math.min(possibleCount, goal?.copiesCount ?? COPIES_ADVISED))
      warn(
        `keeps ${copies}, but the grid could hold ${possibleCount}`,
        `its owner can run \`roost fs policy ${name} --copies ${possibleCount}\``,
      )
    if (matchingCount < copiesCount)
      warn(
        `keeps ${copies}, but \`${where}\` matches ${matchingCount} of the running machines with free space`,
        `start or label more machines, or run \`roost fs policy ${name} --where EXPR\``,
      )
    // Only the leader's survey is current.
    const health = volumes.of(name).group?.role === 'leader' ? repair.health(id) : undefined
    const lackingCount = health ? countDegraded(health, copiesCount) : 0
    const single = health?.singleCount
      ? `, and ${health.singleCount} ${health.singleCount === 1 ? 'is' : 'are'} stored on one machine only`
      : ''
    const damagedCount = damagedCountOf(health ?? (await remote.get(name)))
    if (damagedCount > 0)
      checks.push({
        name: `volume ${name}`,
        state: 'failed',
        detail: `${damagedCount} ${damagedCount === 1 ? 'file is' : 'files are'} damaged`,
        hint: `list them with \`roost fs health ${name}\`, and write each again from a good copy or remove it`,
      })
    else if (lackingCount > 0)
      warn(
        `${lackingCount} of ${health?.objectsCount} objects have fewer than ${copies}${single}`,
        `see \`roost fs health ${name}\`; start the machines that are down, or add one`,
      )
  }
  return checks
}
