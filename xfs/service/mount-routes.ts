import { readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { type OpenAPIHono, z } from '@hono/zod-openapi'
import { createRouter, failure, route } from '../../lib/http/routes/index.ts'
import type { GrantedMounts, PluginCheck, RouteBindings } from '../../overlay/contract/index.ts'
import { LOCAL } from '../../overlay/index.ts'
import { mountProblem } from '../mount/control/index.ts'
import type { JournalKeeper, MountDependencies } from './mounts/index.ts'
import { asMember, bytes, SIGNED } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

let loading: Promise<typeof import('./mounts/index.ts')> | undefined
const load = (): NonNullable<typeof loading> => (loading ??= import('./mounts/index.ts'))

const request = { params: volumeParamsSchema, body: { required: true, content: bytes } }
const common = {
  ...asMember({ callers: LOCAL, console: false }),
  isInternal: true,
  description: `Only for \`roost fs mount\`. ${SIGNED}`,
  responses: { 200: { description: 'The reply in CBOR, or a chunk', content: bytes }, ...failure },
} as const

export const routes = {
  call: route('POST /volumes/{volume}/mount/calls', {
    summary: "Answer a mount's request, which is in CBOR",
    ...common,
    request,
  }),
  store: route('POST /volumes/{volume}/mount/chunks', {
    summary: 'Store chunks that a mount is about to commit',
    ...common,
    request: {
      ...request,
      query: z.object({
        parts: z.string().describe('INODE-BYTES for each chunk, joined by dots'),
        parcels: z.string().optional().describe('1 if the mount can commit chunks that share a receipt'),
      }),
    },
  }),
}

/** Creates the routes that mount processes use, and starts replaying any journals that they have left. */
export async function serveMounts(
  dependencies: MountDependencies,
  dataDir: string,
): Promise<{ readonly app: OpenAPIHono<RouteBindings>; checks(): PluginCheck[] }> {
  const directory = resolve(dataDir, 'journals')
  let keeper: JournalKeeper | undefined
  const startKeeper = (): Promise<JournalKeeper> =>
    load().then((mounts) => (keeper ??= new mounts.JournalKeeper(dependencies, directory)))
  if ((await readdir(directory).catch(() => [])).length > 0) await startKeeper()
  const app = createRouter()
  app.post('/volumes/:volume/mount/calls', async (context) =>
    (await load()).answerCall(dependencies, await startKeeper(), context),
  )
  app.post('/volumes/:volume/mount/chunks', async (context) => (await load()).storeChunks(dependencies, context))
  for (const one of Object.values(routes)) app.openAPIRegistry.registerPath(one)
  return { app, checks: () => keeper?.checks() ?? [] }
}

/** How long a machine that can mount is not checked again. The check searches PATH, and every query needs its result. */
const MOUNTABLE_MS = 60_000

export function grantedMounts(dataDir: string, machine: () => string): GrantedMounts {
  let mountableUntilMs = 0
  return {
    problem() {
      if (performance.now() < mountableUntilMs) return undefined
      const problem = mountProblem()
      if (!problem) mountableUntilMs = performance.now() + MOUNTABLE_MS
      return problem?.message
    },
    mount: async (request) => (await load()).mountForJob(dataDir, request),
    release: async (directory) => (await load()).releaseJobMount(dataDir, directory, machine()),
  }
}
