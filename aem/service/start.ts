import { startOrUndo } from '../../lib/common/index.ts'
import type { GridFiles, Host, RunningPlugin } from '../../overlay/contract/index.ts'
import { JobAgent } from '../protocol/index.ts'
import {
  advertise,
  assemble,
  controllerPortsOf,
  createApi,
  openStores,
  probeMachine,
  recover,
  stagesOf,
  startUpkeep,
  workerPortsOf,
  type Basis,
} from './parts/index.ts'
import { readDefaults, readSettings } from './settings.ts'

/**
 * Starts the job plugin by connecting `aem/protocol` to this machine's disks, processes and network. If a step fails,
 * the earlier steps are undone.
 */
export function startJobs(host: Host): Promise<RunningPlugin> {
  return startOrUndo(host.log, async (cleanups) => {
    const settings = readSettings({ ...readDefaults(host.dataDir), ...host.config })
    const basis: Basis = {
      host,
      settings,
      files: host.service<GridFiles | undefined>('files'),
      agent: new JobAgent(settings.scheduler),
      shutdown: stagesOf(cleanups),
    }
    const stores = await openStores(basis)
    const machine = await probeMachine(basis)
    const parts = assemble({ ...basis, ...stores, ...machine })
    await recover(parts, { worker: workerPortsOf(parts), controller: controllerPortsOf(parts) })
    await startUpkeep(parts)
    advertise(parts)
    return { ...createApi(parts), checkNetwork: () => parts.reach.check(), stop: () => cleanups.disposeAsync() }
  })
}
