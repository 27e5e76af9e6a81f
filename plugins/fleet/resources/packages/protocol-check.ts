import { PROTOCOL_VERSION } from '../../../../overlay/index.ts'
import { run, script } from '../programs.ts'
import { failure, type Context } from '../types.ts'

/**
 * Throws unless roost's package.json has this daemon's protocol version. With another one, the machine would leave the
 * rollout that changes it, and an older release would not even open its data.
 */
export function requireSameProtocol(manifest: string): void {
  const { version, protocolVersion = 1 } = JSON.parse(manifest) as { version: string; protocolVersion?: number }
  if (protocolVersion === PROTOCOL_VERSION) return
  const remedy =
    protocolVersion < PROTOCOL_VERSION
      ? 'name a current release in the profile'
      : 'upgrade with `roost deploy` or by hand'
  throw failure(`roost ${version} has protocol version ${protocolVersion}, not ${PROTOCOL_VERSION}; ${remedy}`)
}

/** Returns the package.json in roost's Debian package. */
export function readDebianManifest(context: Context, file: string): Promise<string> {
  const print = 'dpkg-deb --fsys-tarfile "$1" | tar -xO ./usr/lib/roost/package.json'
  return run(context, script(print, file), { label: "reading roost's package" })
}
