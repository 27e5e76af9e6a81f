import { join } from 'node:path'
import { InputFiles } from '../../data/store/index.ts'
import { forgetRestoredUnits, stopRestoredJobs, LocalJobStore, type ControllerStore } from '../../protocol/index.ts'
import { DiskCipher } from '../../secrets/index.ts'
import {
  DiskArchive,
  JOB_RETENTION,
  openReplicationMarker,
  openDatabase,
  openControllerStore,
  openJobLogs,
  openUnitStore,
  NoticeCursorStore,
  UsageLedger,
  withArchive,
  withInputs,
  type UnitLogs,
} from '../../store/index.ts'
import { forgetOldJobs } from '../forget-old-jobs.ts'
import type { Basis } from './basis.ts'

export interface Stores {
  readonly cipher: DiskCipher
  readonly inputs: InputFiles
  readonly jobLogs: ReturnType<typeof openJobLogs>
  readonly localJobs: LocalJobStore
  readonly archive: DiskArchive
  readonly units: UnitLogs
  readonly registry: ControllerStore
  readonly ledger: UsageLedger
  readonly cursorStore: NoticeCursorStore
}

/** Opens the plugin's database and directories, and removes what has expired. */
export async function openStores({ host, settings, shutdown }: Basis): Promise<Stores> {
  const { log, dataDir } = host
  const database = await openDatabase(join(dataDir, 'database'))
  shutdown.stores.defer(() => database.close())
  const cipher = new DiskCipher(host.runtime.crypto)
  const inputs = new InputFiles(join(dataDir, 'inputs'), cipher)
  const jobLogs = openJobLogs(database)
  if (host.restored?.isStale('aem')) {
    await stopRestoredJobs(jobLogs, host.runtime.wallMs)
    await forgetRestoredUnits(openUnitStore(database))
    await host.restored.markCurrent('aem')
  }
  const archive = new DiskArchive(database, {
    ageMaxMs: Math.max(JOB_RETENTION.ageMaxMs, settings.keepMs),
    wallMs: () => host.runtime.wallMs,
    onError: (error) => log.warn({ error }, 'failed to trim the job archive'),
  })
  shutdown.stores.defer(() => archive.close())
  const localJobs = new LocalJobStore(
    withInputs(withArchive(jobLogs, archive), inputs),
    await openReplicationMarker(database),
  )
  const ledger = await UsageLedger.open(database)
  const cursorStore = await NoticeCursorStore.open(database, host.runtime)
  if (!localJobs.isClosed) await forgetOldJobs(localJobs, { wallMs: host.runtime.wallMs, log })

  const [units, registry] = [openUnitStore(database), openControllerStore(database)]
  return { cipher, inputs, jobLogs, localJobs, archive, units, registry, ledger, cursorStore }
}
