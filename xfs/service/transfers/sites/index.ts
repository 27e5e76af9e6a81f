export { DiskSite } from './disk-site.ts'
export { openSite, openSiteWith } from './open-site.ts'
export type { Site, SiteEntry } from './site.ts'
export { VolumeSite } from './volume-site.ts'
