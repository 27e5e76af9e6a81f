import { existsSync } from 'node:fs'
import { mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { shortHostName } from '../data/index.ts'
import { runTool } from './programs.ts'
import type { Service, ServiceManager } from './service.ts'
import { daemonUnit, jobsUnit, targetOf, unitNames } from './systemd-units.ts'
import { isWsl } from './wsl.ts'

export const systemd: ServiceManager = {
  paths: (service) => unitNames(service).map((name) => join(service.directory, name)),
  render: (service) => [daemonUnit(service), jobsUnit(service)],

  async problem({ scope }) {
    // This is the test of sd_booted(3).
    if (!existsSync('/run/systemd/system'))
      return `systemd is not running on this machine${isWsl(process.env) ? '; set systemd=true under [boot] in /etc/wsl.conf, and restart WSL' : ''}`
    if (scope === 'user' && !existsSync(join(runtimeDirectory(), 'systemd/private')))
      return 'systemd is not running for your user; log in directly, or have root run `roost service install --run-as USER`'
    return undefined
  },

  async enable(service) {
    // Unlike `systemctl --user enable`, this also works while an image is being built.
    const link = linkOf(service)
    await mkdir(dirname(link), { recursive: true })
    await rm(link, { force: true })
    await symlink(join(service.directory, unitNames(service)[0]), link)
    if (service.scope === 'user' && !(await this.problem(service))) await startLingering(service)
  },

  async disable(service) {
    if (!(await this.problem(service))) {
      await systemctl(service, 'stop', `${service.name}.slice`)
      await systemctl(service, 'reset-failed', ...unitNames(service)).catch(() => undefined)
      if (service.scope === 'user') await stopLingering(service)
    }
    await rm(linkOf(service), { force: true })
  },

  async refresh(service) {
    if (!(await this.problem(service))) await systemctl(service, 'daemon-reload')
  },

  async restart(service) {
    await systemctl(service, 'restart', unitNames(service)[0])
  },

  async state(service) {
    const problem = await this.problem(service)
    const shown = problem ? '' : await systemctl(service, 'show', unitNames(service)[0])
    const property = (name: string): string | undefined => new RegExp(`^${name}=(.*)$`, 'm').exec(shown)?.[1]
    const startsAtBoot = service.scope === 'system' || (!problem && (await isLingering()))
    return {
      state: problem ?? `${property('ActiveState')} (${property('SubState')})`,
      pid: Number(property('MainPID')) || undefined,
      startsAt: existsSync(linkOf(service)) ? (startsAtBoot ? 'boot' : 'login') : 'never',
      restartsCount: Number(property('NRestarts') ?? 0),
    }
  },
}

function systemctl({ scope, name }: Service, ...args: readonly string[]): Promise<string> {
  return runTool('systemctl', [`--${scope}`, '--no-ask-password', ...args], {
    env: { XDG_RUNTIME_DIR: runtimeDirectory() },
    hint: `see \`journalctl -e --${scope === 'user' ? 'user-' : ''}unit ${name}\``,
  })
}

/** Without lingering, a user's services stop at logout. `state` reports whether this has worked. */
async function startLingering(service: Service): Promise<void> {
  if (await isLingering()) return
  await runTool('loginctl', ['--no-ask-password', 'enable-linger', uid()]).catch(() => undefined)
  if (await isLingering()) await writeFile(lingerMarkerOf(service), '')
}

/** Turns lingering off again if roost turned it on, and no other service of the user starts at boot. */
async function stopLingering(service: Service): Promise<void> {
  if (!existsSync(lingerMarkerOf(service))) return
  const enabled = await readdir(dirname(linkOf(service))).catch(() => [])
  const others = enabled.filter((name) => name !== unitNames(service)[0])
  if (others.some((name) => /^roost\d*\.service$/.test(name))) return
  // If this is refused, only an idle user manager stays behind.
  if (others.length === 0)
    await runTool('loginctl', ['--no-ask-password', 'disable-linger', uid()]).catch(() => undefined)
  await rm(lingerMarkerOf(service))
}

/** Lingering belongs to one machine, whereas the directory may be in a shared home. */
function lingerMarkerOf({ directory }: Service): string {
  return join(directory, `.roost-linger-${shortHostName()}`)
}

async function isLingering(): Promise<boolean> {
  return (await runTool('loginctl', ['show-user', uid()]).catch(() => '')).includes('Linger=yes')
}

function linkOf(service: Service): string {
  return join(service.directory, `${targetOf(service)}.wants`, unitNames(service)[0])
}

/** `su` and `sudo` leave the variable unset. */
function runtimeDirectory(): string {
  return process.env['XDG_RUNTIME_DIR'] || `/run/user/${uid()}`
}

function uid(): string {
  return String(process.getuid?.())
}
