import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { parseUnitId, type UnitId } from '../../protocol/index.ts'
import { encodeFiles, type ListLine, type ListRequest, type ResultSource } from '../../data/results/index.ts'
import type { OutputFiles } from '../../service/index.ts'
import { chunksOf, linesOf, readingHeaders, requestJson } from '../../client/index.ts'
import { resumingReads } from './resumed-files.ts'

/** Reads a job's results through the daemon. Nodes of the first release serve only `stage.out`, one file at a time. */
export function resultSource(context: CommandContext, id: string): ResultSource {
  const outdated = new Set<string>()
  const post = async function* (route: string, request: object): AsyncGenerator<Uint8Array, void, void> {
    const headers = { ...(await readingHeaders(context, id)), 'content-type': 'application/json' }
    const init = { method: 'POST', headers, body: JSON.stringify(request) }
    yield* chunksOf(await context.fetch(`http://roost/aem/jobs/${id}/results/${route}`, init)) ?? []
  }
  const readFiles = resumingReads(context, (request) => post('files', request))
  return {
    async *list(request) {
      try {
        for await (const text of linesOf(post('list', request))) {
          const line = JSON.parse(text) as ListLine
          if (line.type !== 'error' || (line.error as { code?: string }).code !== 'ROUTE_NOT_FOUND') yield line
          else outdated.add(request.node)
        }
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'ROUTE_NOT_FOUND') throw thrown
        outdated.add(request.node)
      }
      if (outdated.has(request.node))
        for (const unitId of request.unitIds) yield* listDeclared(context, unitId, request)
    },
    read(request) {
      if (!outdated.has(request.node)) return readFiles(request)
      return encodeFiles(request.files, async function* ({ unitId, name, bytes }) {
        const url = `http://roost/aem${filesPath(unitId, `/${encodeURIComponent(name)}`)}`
        let left = bytes
        for await (const chunk of chunksOf(await context.fetch(url, { headers: await readingHeaders(context, id) })) ??
          []) {
          yield chunk.subarray(0, left)
          if ((left -= chunk.length) < 0) return
        }
      })
    },
  }
}

async function* listDeclared(
  context: CommandContext,
  unitId: UnitId,
  { node, paths, outputs }: ListRequest,
): AsyncGenerator<ListLine, void, void> {
  const headers = await readingHeaders(context, unitId)
  const { files, skipped = [], isWhole } = await requestJson<OutputFiles>(context, filesPath(unitId), { headers })
  const entries = [
    ...files.map((file) => ({ ...file, type: 'file' as const, mode: 0o644, mtimeMs: Date.now() })),
    ...skipped.map((entry) => ({ ...entry, type: 'skipped' as const })),
  ]
  const unmatched = new Set(paths)
  for (const entry of entries) {
    const matched = paths?.filter((path) => `${entry.name}/`.startsWith(`${path}/`))
    for (const path of matched ?? []) unmatched.delete(path)
    if (matched?.length !== 0) yield { type: 'entry', unitId, entry, matched: matched ?? [] }
  }
  if (outputs ? !isWhole : !paths || unmatched.size > 0) {
    const reason = 'the node runs an older version of roost, which lists only `stage.out`, up to 1,000 files'
    yield { type: 'entry', unitId, entry: { type: 'skipped', name: '.', reason, isError: !paths } }
  }
  yield { type: 'end', unitId, replica: node }
}

function filesPath(unitId: UnitId, rest = ''): string {
  const { jobId, index, attempt } = parseUnitId(unitId)!
  return `/jobs/${jobId}/units/${index}/files${rest}?attempt=${attempt}`
}
