import { z, type OpenAPIHono } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { LOCAL } from '../../../overlay/index.ts'

const build = z.object({ version: z.string(), commit: z.string().optional(), protocolVersion: z.int() })
const stored = z.object({ sha256: z.string(), bytes: z.int() })

const reportSchema = z
  .object({
    state: z.enum(['none', 'available', 'current', 'invalid']).openapi({
      description:
        '`none`: there is no offer, or it is withdrawn. `current`: this machine runs that build or a later one. `invalid`: its signer is no longer an admin.',
    }),
    problem: z.string().optional().openapi({ description: 'Why the offer is invalid.' }),
    offer: build
      .extend({
        by: z.object({ id: z.string(), name: z.string() }),
        atMs: z.int(),
        packages: z.array(stored.extend({ platform: z.string(), format: z.string(), isStored: z.boolean() })),
      })
      .optional(),
    running: build.extend({ entry: z.string().openapi({ description: "The daemon's script." }) }),
  })
  .openapi('Upgrade')

const checkSchema = reportSchema.extend({
  peers: z
    .array(z.object({ name: z.string(), hasOffer: z.boolean(), hasPackages: z.boolean(), isFetching: z.boolean() }))
    .openapi({ description: 'The machines that answered.' }),
  isAlone: z.boolean().openapi({ description: 'Whether the grid has no other node.' }),
})

export type UpgradeReport = z.infer<typeof reportSchema>
export type UpgradeCheck = z.infer<typeof checkSchema>

export interface UpgradeSurface {
  report(): UpgradeReport
  check(): Promise<UpgradeCheck>
  addPackage(file: string, format: string): Promise<z.infer<typeof stored>>
  offer(signed: Uint8Array): Promise<UpgradeCheck>
  /** Returns the path of an offered package, whose hash has just been checked. */
  download(sha256: string): Promise<string>
}

const forOwner = { callers: ['owner'], console: false } as const

export const routes = {
  report: route('GET /upgrade', {
    summary: 'Get the build that an admin offers, and whether it is an upgrade for this machine',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(reportSchema, 'The offer, as far as this node has heard'),
  }),
  check: route('GET /upgrade/check', {
    summary: 'Ask other machines, of any protocol version, for the latest offer',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(checkSchema, 'The offer, and who has its packages'),
  }),
  addPackage: route('POST /upgrade/packages', {
    summary: "Copy a package from the daemon's machine, in order to offer it",
    access: { ...forOwner, role: 'admin' },
    isInternal: true,
    request: body(z.object({ file: z.string().max(4_096), format: z.enum(['tar.gz', 'deb']) })),
    responses: json(stored, 'The copy'),
  }),
  offer: route('PUT /upgrade', {
    summary: 'Offer a build to the grid, or withdraw the offer',
    access: { ...forOwner, signed: 'upgrade.offer' },
    isInternal: true,
    description:
      "The body is an admin's SignedStatement with the action `upgrade.offer` and the body `{ build: { version, commit, protocolVersion, packages } }`, as CBOR. Without `build`, it withdraws the offer.",
    responses: json(checkSchema, 'The offer, and who has heard of it'),
  }),
  download: route('POST /upgrade/download', {
    summary: 'Download an offered package, and check its hash',
    access: forOwner,
    isInternal: true,
    request: body(z.object({ sha256: z.string().max(64) })),
    responses: json(z.object({ file: z.string() }), "The package's path on the daemon's machine"),
  }),
}

export function upgradeRoutes(upgrades: UpgradeSurface): OpenAPIHono<RouteBindings> {
  const app = createRouter()
  app.openapi(routes.report, (context) => context.json(upgrades.report(), 200))
  app.openapi(routes.check, async (context) => context.json(await upgrades.check(), 200))
  app.openapi(routes.addPackage, async (context) => {
    const { file, format } = context.req.valid('json')
    return context.json(await upgrades.addPackage(file, format), 200)
  })
  app.openapi(routes.offer, async (context) =>
    context.json(await upgrades.offer(new Uint8Array(await context.req.arrayBuffer())), 200),
  )
  app.openapi(routes.download, async (context) =>
    context.json({ file: await upgrades.download(context.req.valid('json').sha256) }, 200),
  )
  return app
}
