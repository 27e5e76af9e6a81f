// What a machine needs to keep lending after a reboot, a suspend or an automatic update, and whether it has that.
import type { Environment } from '../../config/index.ts'
import {
  findService,
  lacksSharedFile,
  managerOf,
  newService,
  type Service,
  type ServiceState,
} from '../../service/index.ts'

export interface BootReport {
  readonly startsAt: ServiceState['startsAt']
  readonly detail: string
  /** How to make the daemon start at boot, unless it does or the system cannot. */
  readonly hint?: string
}

export const SETUP_HINT = 'run `roost service setup`'
export const NO_MANAGER = {
  detail: 'neither systemd nor cron is running on this machine',
  hint: 'install and start cron, then run `roost up --boot`; or have your supervisor run `roost up --service`',
}

/** Returns whether the daemon of a data directory comes back after a reboot. */
export async function describeBoot(dataDir: string, env: Environment): Promise<BootReport> {
  const service = findService(dataDir, env)
  if (!service) {
    const detail = 'no service starts the daemon after a reboot'
    const hint = (await findBootManager(dataDir, env))
      ? 'run `roost up --boot`'
      : 'neither systemd nor cron is running, so have your supervisor run `roost up --service`'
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
  if (manager === 'cron') return { startsAt, detail: 'your crontab starts the daemon at boot, but not after a crash' }
  if (startsAt === 'boot') return { startsAt, detail: `the service ${name} starts the daemon at boot` }
  const detail = `the service ${name} starts the daemon when you log in, not at boot`
  return { startsAt, detail, ...(manager === 'systemd' && { hint: 'run `sudo loginctl enable-linger $USER`' }) }
}

export function bootText({ detail, hint }: BootReport): string {
  return hint ? `${detail}; ${hint}` : detail
}

/** Returns the best program on this machine that can start the daemon at boot, if there is one. */
export async function findBootManager(dataDir: string, env: Environment): Promise<Service['manager'] | undefined> {
  if (process.platform === 'darwin') return 'launchd'
  for (const kind of [
    { manager: 'systemd', scope: 'system' },
    { manager: 'cron', scope: 'user' },
  ] as const)
    if ((await managerOf(kind).problem(newService(kind, dataDir, env))) === undefined) return kind.manager
  return undefined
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
    problems.push('a suspend cuts the network before this machine can hand over its duties')
  if (lacksSharedFile('needrestart', root) && findService(dataDir, env)?.scope === 'system')
    problems.push("needrestart can end this machine's jobs after a library update")
  return problems
}
