import type { Member } from '../../../protocol/index.ts'
import type { Files } from '../../files.ts'
import { schemeOf, type TransferLocation } from '../location.ts'
import { DiskSite } from './disk-site.ts'
import { accountOf, SftpSite } from './sftp/index.ts'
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
