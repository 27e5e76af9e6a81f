import { OpenAPIHono, z } from '@hono/zod-openapi'
import type { GrantedMounts, RouteBindings } from '../../overlay/contract/index.ts'
import { mountProblem } from '../mount/control/index.ts'
import type { MountDependencies } from './mounts/index.ts'
import { bytes, failure, SIGNED } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

let loading: Promise<typeof import('./mounts/index.ts')> | undefined
const load = (): NonNullable<typeof loading> => (loading ??= import('./mounts/index.ts'))

/** Creates the routes that mount processes use. */
export function mountRoutes(dependencies: MountDependencies): OpenAPIHono<RouteBindings> {
  const app = new OpenAPIHono<RouteBindings>()
  app.post('/volumes/:volume/mount/calls', async (context) => (await load()).answerCall(dependencies, context))
  app.post('/volumes/:volume/mount/chunks', async (context) => (await load()).storeChunks(dependencies, context))
  const request = { params: volumeParamsSchema, body: { required: true, content: bytes } }
  const common = {
    method: 'post',
    description: `Only for \`roost fs mount\`. ${SIGNED}`,
    responses: { 200: { description: 'The reply in CBOR, or a chunk', content: bytes }, ...failure },
  } as const
  app.openAPIRegistry.registerPath({
    ...common,
    path: '/volumes/{volume}/mount/calls',
    summary: "Answer a mount's request, which is in CBOR",
    request,
  })
  app.openAPIRegistry.registerPath({
    ...common,
    path: '/volumes/{volume}/mount/chunks',
    summary: 'Store chunks that a mount is about to commit',
    request: {
      ...request,
      query: z.object({ parts: z.string().describe('INODE-BYTES for each chunk, joined by dots') }),
    },
  })
  return app
}

export function grantedMounts(dataDir: string): GrantedMounts {
  return {
    problem: () => mountProblem()?.message,
    mount: async (request) => (await load()).mountForJob(dataDir, request),
    release: async (directory) => (await load()).releaseJobMount(directory),
  }
}
