import type { Environment } from '../../config/index.ts'
import { findService, managerOf } from '../../service/index.ts'
import type { Check } from './doctor-checks.ts'
import { runningDaemon } from './own-daemon.ts'

/** Warns on an unsupported system, and if an installed service would not bring the daemon back. */
export async function serviceChecks(dataDir: string, env: Environment): Promise<Check[]> {
  const checks: Check[] = []
  const warn = (name: string, detail: string, hint: string): void =>
    void checks.push({ name, state: 'warning', detail, hint })
  if (process.platform !== 'linux')
    warn(
      'platform',
      'only Linux is supported; this system has no job isolation, containers or cgroup limits',
      'use it as a client (`roost join --client`), or run roost in a Linux virtual machine',
    )
  const service = findService(dataDir, env)
  if (!service) return checks
  const { name, manager } = service
  try {
    const { state, pid, startsAt, restartsCount } = await managerOf(service).state(service)
    if (pid === undefined || pid !== (await runningDaemon(dataDir))?.pid)
      warn('service', `${name} is not running the daemon: ${state}`, 'run `roost service restart`')
    else if (startsAt === 'never') warn('service', `${name} is disabled`, 'run `roost service install`')
    else if (startsAt === 'login' && manager === 'systemd')
      warn('service', `${name} stops when you log out`, 'run `sudo loginctl enable-linger $USER`')
    else checks.push({ name: 'service', state: 'ok', detail: `${name} is ${state}; restarts: ${restartsCount}` })
  } catch (error) {
    warn('service', (error as Error).message, 'see `roost service status`')
  }
  return checks
}
