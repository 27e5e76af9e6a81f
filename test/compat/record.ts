// Rewrites recorded/ from the release, never from the working tree: `node test/compat/record.ts`.
import { withoutImpliedPaths } from './json-fields.ts'
import { writeRecording } from './recording.ts'
import { buildRelease } from './release.ts'
import { STATIC_SURFACE } from './static-surface.ts'
import { listTypeEdges } from './type-graph.ts'

const release = buildRelease()
writeRecording('exports', listTypeEdges(release))
for (const [name, list] of Object.entries(STATIC_SURFACE))
  writeRecording(name, withoutImpliedPaths(await list(release)))
