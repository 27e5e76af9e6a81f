import { accessSync, constants, existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { RoostError, shellWord } from '../../../../overlay/index.ts'
import { canManage, type Installation, type Service } from '../../../service/index.ts'

/** Where `roost upgrade` installs a build, or else why it cannot, and what the owner does with the package instead. */
export type Destination =
  | { readonly format: 'tar.gz'; readonly prefix: string }
  | { readonly format: 'tar.gz' | 'deb'; readonly reason: string; readonly steps: (file: string) => string }

interface Situation {
  readonly installation: Installation
  readonly service: Service | undefined
  /** The value of `--prefix`. */
  readonly prefix: string | undefined
  /** How a suggested command must start to reach the daemon. */
  readonly roost: string
}

export function findDestination({ installation, service, prefix: asked, roost }: Situation): Destination {
  const { home, kind } = installation
  const isRootOnly = service !== undefined && !canManage(service)
  const restart = service
    ? `${isRootOnly ? 'sudo ' : ''}${roost} service restart`
    : `${roost} down && ${roost} up --detach`
  const orOwnCopy = isRootOnly ? '' : `; or switch to a copy of your own with \`${roost} upgrade --prefix ~/.local\``
  const prefix = asked === undefined ? prefixOf(installation) : resolve(asked)
  const isWritable =
    prefix !== undefined && ['lib/roost-versions', 'bin'].every((name) => canCreateIn(join(prefix, name)))
  if (isWritable && !isRootOnly) return { format: 'tar.gz', prefix }
  if (asked !== undefined)
    throw new RoostError(
      'DENIED',
      isRootOnly ? `only root can change the service ${service.name}` : `you cannot write to ${prefix}`,
      {
        hint: 'leave out --prefix to see what to do instead',
      },
    )
  if (kind === 'debian') {
    // The package restarts a system service itself.
    const then = service?.scope === 'system' ? '' : ` && ${restart}`
    return {
      format: 'deb',
      reason: 'roost is installed as a Debian package, which only apt may replace',
      steps: (file) => `run \`sudo apt install --reinstall ${shellWord(file)}${then}\`${orOwnCopy}`,
    }
  }
  if (prefix === undefined)
    throw new RoostError(
      'CONFLICT',
      `the daemon runs from ${kind === 'npm' ? 'an npm package' : 'a checkout'} in ${home}`,
      {
        hint: `update that with ${kind === 'npm' ? 'npm' : 'Git'} and run \`${restart}\`${orOwnCopy}`,
      },
    )
  const unpack = (file: string): string =>
    `sudo rm -rf ${shellWord(join(prefix, 'lib/roost'))} && sudo tar -xzf ${shellWord(file)} --strip-components=1 -C ${shellWord(prefix)}`
  // A service of a deployed version names that version's directory.
  const then = service && kind === 'deploy' ? restart.replace(/restart$/, 'install') : restart
  return {
    format: 'tar.gz',
    reason: isWritable ? `only root can restart the service ${service?.name}` : `you cannot write to ${prefix}`,
    steps: (file) => `run \`${unpack(file)} && ${then}\`${orOwnCopy}`,
  }
}

function prefixOf(installation: Installation): string | undefined {
  if (installation.kind === 'tarball') return installation.prefix
  return installation.kind === 'deploy' ? dirname(dirname(installation.versions)) : undefined
}

function canCreateIn(directory: string): boolean {
  if (!existsSync(directory)) return canCreateIn(dirname(directory))
  try {
    accessSync(directory, constants.W_OK)
    return true
  } catch {
    return false
  }
}
