export { openSite } from './open-site.ts'
export type { Site, SiteEntry } from './site.ts'
