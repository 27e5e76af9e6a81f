import { requireScope, RoostError } from '../../../overlay/index.ts'
import { loadTrace } from '../trace/index.ts'
import type { PlainRouter } from './router.ts'
import { comparisonSchema, diffSchema, fileOriginSchema, originSchema } from '../../service/http/index.ts'

/** Adds the counterparts of `roost diff` and `roost origin`. */
export function addTraceRoutes(router: PlainRouter): void {
  router.add(
    'POST /jobs/{id}/diff',
    {
      operationId: 'diffJob',
      scope: 'jobs',
      summary: 'Compare two runs, or a run and a local folder, like `roost diff`',
      description: 'A comparison with a folder needs the scope `admin`.',
      body: diffSchema,
      reply: comparisonSchema,
    },
    async ({ client, offload, scopes, id, body }) => {
      const { compareRuns, compareWithFolder, findFolder } = await loadTrace()
      if (body.other !== undefined && body.directory !== undefined)
        throw new RoostError('USAGE', 'give either `other` or `directory`, not both')
      if (body.other !== undefined) return compareRuns(client, [id, body.other], body)
      if (scopes) requireScope(scopes, 'admin', 'reading a local folder')
      if (offload) return offload(body)
      const directory = body.directory ?? (await findFolder(client, id))
      if (directory !== undefined) return compareWithFolder(client, id, { ...body, directory })
      throw new RoostError('USAGE', `job ${id} was not sent from a folder on this machine`, {
        hint: 'set `directory` to the absolute path of one, or `other` to a second job',
      })
    },
  )
  router.add(
    'POST /jobs/origin',
    {
      operationId: 'traceFile',
      scope: 'admin',
      summary: 'Name the run that wrote a local file, like `roost origin`',
      body: originSchema,
      reply: fileOriginSchema,
    },
    async ({ client, offload, body }) => offload?.(body) ?? (await loadTrace()).traceFile(client, body.path),
  )
}
