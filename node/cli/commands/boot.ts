// What a machine needs to keep lending after a reboot, a suspend or an automatic update, and whether it has that.
import type { Environment } from '../../config/index.ts'
import { findService, lacksSharedFile, managerOf, newService, type ServiceState } from '../../service/index.ts'

export interface BootReport {
  readonly startsAt: ServiceState['startsAt']
  readonly detail: string
  /** How to make the daemon start at boot, unless it does or the system cannot. */
  readonly hint?: string
}

export const SETUP_HINT = 'run `roost service setup`'

/** Returns whether the daemon of a data directory comes back after a reboot. */
export async function describeBoot(dataDir: string, env: Environment): Promise<BootReport> {
  const service = findService(dataDir, env)
  if (!service) {
    const detail = 'no service starts the daemon after a reboot'
    const hint = (await canInstallService(dataDir, env))
      ? 'run `roost up --boot`'
      : 'systemd is not running, so have your supervisor run `roost up --service`'
    return { startsAt: 'never', detail, hint }
  }
  const { name, manager } = service
  const state = await managerOf(service)
    .state(service)
    .catch((error: Error) => error)
  if (state instanceof Error)
    return {
      startsAt: 'never',
      detail: `the service ${name} is not known to start at boot: ${state.message}`,
      hint: 'see `roost service status`',
    }
  const { startsAt } = state
  if (startsAt === 'never')
    return { startsAt, detail: `the service ${name} is disabled`, hint: 'run `roost up --boot`' }
  if (startsAt === 'boot') return { startsAt, detail: `the service ${name} starts the daemon at boot` }
  const detail = `the service ${name} starts the daemon when you log in, not at boot`
  return { startsAt, detail, ...(manager === 'systemd' && { hint: 'run `sudo loginctl enable-linger $USER`' }) }
}

export function bootText({ detail, hint }: BootReport): string {
  return hint ? `${detail}; ${hint}` : detail
}

/** Returns whether this machine runs an init system that roost can write a service for. */
export async function canInstallService(dataDir: string, env: Environment): Promise<boolean> {
  if (process.platform === 'darwin') return true
  const service = newService({ manager: 'systemd', scope: 'system' }, dataDir, env)
  return (await managerOf(service).problem(service)) === undefined
}

/** Describes what goes wrong for a daemon until `roost service setup` has run. The job plugin reports AppArmor. */
export function findSetupProblems(
  dataDir: string,
  env: Environment,
  { maySleep }: { readonly maySleep: boolean },
): string[] {
  const root = env['ROOST_SIGNS_DIR'] || '/'
  const problems: string[] = []
  if (maySleep && lacksSharedFile('network-manager', root))
    problems.push('a suspend cuts the network before this machine can hand over its votes')
  if (lacksSharedFile('needrestart', root) && findService(dataDir, env)?.scope === 'system')
    problems.push("needrestart can end this machine's jobs after a library update")
  return problems
}
