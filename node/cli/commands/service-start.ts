import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { socketFetch, stopDaemon, type StartedDaemon } from '../../client/index.ts'
import { LOG_NAME, SOCKET_NAME } from '../../data/index.ts'
import { canManage, findService, managerOf, type Service } from '../../service/index.ts'
import type { Session } from '../session.ts'
import { runningDaemon, waitForDaemon } from './own-daemon.ts'

/** Starts or restarts a service, replacing any daemon that runs outside it, and waits until the daemon responds. */
export async function startService({ output }: Session, service: Service): Promise<StartedDaemon> {
  const { dataDir, name } = service
  const manager = managerOf(service)
  // The manager deals with its own daemon even if that hangs.
  const running = await runningDaemon(dataDir).catch(() => undefined)
  output.detail?.(`starting the service ${name}`)
  if (running) {
    const signal = new AbortController().signal
    await stopDaemon(socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: '' }), '/shutdown')
  }
  await manager.restart(service)
  const status = await waitForDaemon(dataDir, async () => (await manager.state(service)).pid !== undefined)
  if (status) return { pid: status.pid, status }
  throw new RoostError('SERVICE_FAILED', `the service ${name} did not start a daemon`, {
    hint: `see ${join(dataDir, LOG_NAME)}; if roost has moved, run \`roost service install\` again`,
  })
}

/** Returns the data directory's service if this user can start it now. Warns if they cannot. */
export async function startableService({ host, output }: Session, dataDir: string): Promise<Service | undefined> {
  const service = findService(dataDir, host.env)
  if (!service) return undefined
  const problem = canManage(service)
    ? await managerOf(service).problem(service)
    : 'run `sudo roost service restart` to hand it over'
  if (problem === undefined) return service
  output.progress(`warning: this daemon runs outside the service ${service.name}: ${problem}`, 'warning')
  return undefined
}
