import type { ServerAccess } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { Member } from '../../../protocol/index.ts'
import type { Files } from '../../files.ts'
import { schemeOf, type TransferLocation } from '../location.ts'
import { DiskSite } from './disk-site.ts'
import { accountOf, SftpSite, sshWithLogin } from './sftp/index.ts'
import type { Site } from './site.ts'
import { VolumeSite } from './volume-site.ts'

/** Opens the site of a location. Volumes are accessed as the member, and everything else as the daemon's user. */
export async function openSite(location: TransferLocation, files: Files, member: Member): Promise<Site> {
  if ('volume' in location) return new VolumeSite(files, location.volume, member)
  switch (schemeOf(location)) {
    case 'sftp':
      return new SftpSite(accountOf(new URL(location.url)))
    case 'web':
      // Loaded on first use, since most daemons never need it.
      return new (await import('./web/index.ts')).WebSite()
    default:
      return new DiskSite()
  }
}

/** Opens a server with a job's own credentials instead of those of the daemon's user. */
export async function openSiteWith(url: string, access: ServerAccess): Promise<Site> {
  switch (schemeOf({ url })) {
    case 'sftp': {
      const parsed = new URL(url)
      parsed.username ||= access.user ?? ''
      const account = accountOf(parsed)
      return new SftpSite(account, await sshWithLogin(account, access))
    }
    case 'web':
      return new (await import('./web/index.ts')).WebSite(access)
    default:
      throw new RoostError('USAGE', 'expected an sftp:, https: or http: URL')
  }
}
