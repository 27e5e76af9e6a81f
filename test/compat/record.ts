// Rewrites recorded/ from the release, never from the working tree: `node test/compat/record.ts`.
import { tourCommands } from './command-tour.ts'
import { createGrid, removeGrid, startGrid } from './grid.ts'
import { listMetrics, listRoutes } from './http-surface.ts'
import { withoutImpliedPaths } from './json-fields.ts'
import { writeRecording } from './recording.ts'
import { buildRelease } from './release.ts'
import { STATIC_SURFACE } from './static-surface.ts'
import { listTypeEdges } from './type-graph.ts'
import { tourLifecycle } from './lifecycle-tour.ts'

/** Entries whose presence depends on the host or on timing. Those that a route's schema names are checked there. */
const UNSTABLE: readonly RegExp[] = [
  /\.attributes\.(Containers|Isolation|CpuModel|OsVersion)/,
  /\$.*\.(usage|reading|empty)\b/,
  /^(events \w+ \$|.*\.events\[\])\.from\b/,
  /--stream \$\.attributes\.Site/,
  /^net check \$\.witnesses\[\]/,
  /^fs transfers \$\.transfers\[\]\.(?!id|state)/,
  /^roost_net_(events_|grid_sent_(guests|selection)_)/,
]
const isStable = (entry: string): boolean => !UNSTABLE.some((pattern) => pattern.test(entry))

const release = buildRelease()
writeRecording('exports', listTypeEdges(release))
for (const [name, list] of Object.entries(STATIC_SURFACE))
  writeRecording(name, withoutImpliedPaths(await list(release)))
writeRecording('lifecycle', withoutImpliedPaths(await tourLifecycle(release)).filter(isStable))

const grid = createGrid()
try {
  await startGrid(grid, release)
  writeRecording('routes', withoutImpliedPaths(await listRoutes(grid[0])))
  writeRecording('json-output', withoutImpliedPaths(await tourCommands(grid)).filter(isStable))
  writeRecording('metrics', (await listMetrics(grid[0])).filter(isStable))
} finally {
  await removeGrid(grid)
}
