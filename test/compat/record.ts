// Records the latest release, never the working tree: `node test/compat/record.ts [LIST...]`.
import { globSync, readFileSync } from 'node:fs'
import { tourCommands } from './command-tour.ts'
import { createGrid, removeGrid, startGrid } from './grid.ts'
import { HTTP_SURFACE, listMetrics } from './http-surface.ts'
import { withoutImpliedPaths } from './json-fields.ts'
import { writeAdditions, writeRecording } from './recording.ts'
import { buildRelease, LATEST_RELEASE } from './release.ts'
import { listJava, listPython } from './sdk-surface.ts'
import { listSimulator, STATIC_SURFACE } from './static-surface.ts'
import { listTypeEdges } from './type-graph.ts'
import { tourLifecycle } from './lifecycle-tour.ts'

/** Entries whose presence depends on the host or on timing. Those that a route's schema names are checked there. */
const UNSTABLE: readonly RegExp[] = [
  /\.attributes\.(Containers|Isolation|CpuModel|OsVersion|EnvironmentTools|Mounts)/,
  /^history .*\.(args|command|detail|directory|objects?)\b/,
  /^node (isolation \$\.(detail|hint)|rm .*\[\]|.*\.enforcedBy)/,
  /^doctor .*\.hint/,
  /^roost_net_(address_lookups|grid_rpc_|grid_open_replica_call)/,
  /\$.*\.(usage|reading|empty)\b/,
  /^(events \w+ \$|.*\.events\[\])\.from\b/,
  /--stream \$\.attributes\.Site/,
  /^net check \$\.witnesses\[\]/,
  /^fs transfers \$\.transfers\[\]\.(?!id|state)/,
  /^roost_net_(events_|grid_sent_(guests|selection)_)/,
  /\.(guestPriority|terms|estimate|availability\.share|attributes\.RoundTripMs)\b/,
  /^(leave .*\[\]|node availability .*\.share|net links .*\.(send|receive)\b)/,
]

const release = buildRelease(LATEST_RELEASE)
const manual = globSync(`${release.root}/docs/**/*.md`)
  .map((page) => readFileSync(page, 'utf8'))
  .join('')
const names = process.argv.slice(2)
const isWanted = (name: string): boolean => names.length === 0 || names.includes(name)
const isStable = (entry: string): boolean => !UNSTABLE.some((pattern) => pattern.test(entry))
/** A variable that the manual does not name only passes between roost's own processes. It abbreviates those of alerts. */
const isPublic = (entry: string): boolean =>
  !/^variable (?!ROOST_ALERT_)/.test(entry) || manual.includes(entry.split(' ')[1]!)

async function record<Subject>(
  subject: Subject,
  lists: Record<string, (subject: Subject) => Promise<string[]> | string[]>,
  keep: (entry: string) => boolean = isPublic,
): Promise<void> {
  for (const [name, list] of Object.entries(lists))
    if (isWanted(name)) writeAdditions(name, LATEST_RELEASE, withoutImpliedPaths(await list(subject)).filter(keep))
}

if (isWanted('exports')) writeRecording('exports', LATEST_RELEASE, listTypeEdges(release))
await record(release, { ...STATIC_SURFACE, simulator: listSimulator, python: listPython, java: listJava })
await record(release, { lifecycle: tourLifecycle }, isStable)

if ([...Object.keys(HTTP_SURFACE), 'json-output'].some(isWanted)) {
  const grid = createGrid()
  try {
    await startGrid(grid, release)
    await record(grid[0], HTTP_SURFACE)
    await record(grid, { 'json-output': () => tourCommands(grid, LATEST_RELEASE, []) }, isStable)
    // Some metrics appear only once the tour has used their part of the daemon.
    if (isWanted('json-output'))
      writeAdditions('metrics', LATEST_RELEASE, (await listMetrics(grid[0])).filter(isStable))
  } finally {
    await removeGrid(grid)
  }
}
