/**
 * Returns the route of a file. URL parsing would collapse `.` and `..` without regard to links or the volume's root, so
 * a path that contains them is encoded as a single segment.
 */
export function fileRouteOf({ volume, path }: { readonly volume: string; readonly path: string }): string {
  const hasDots = /\/\.\.?(\/|$)/.test(path)
  return `/files/${volume}/${hasDots ? encodeURIComponent(path) : path.slice(1).split('/').map(encodeURIComponent).join('/')}`
}
