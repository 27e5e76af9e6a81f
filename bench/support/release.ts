import { resolve } from 'node:path'

/** Returns the built checkout to compare with. Throws unless `ROOST_RELEASE_DIR` names it. */
export function releaseDirectory(): string {
  const directory = process.env['ROOST_RELEASE_DIR']
  if (!directory) throw new Error('set ROOST_RELEASE_DIR to a checkout of a release, after `npm ci` there')
  return resolve(directory)
}
