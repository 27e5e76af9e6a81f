import { z } from '@hono/zod-openapi'
import { decode } from 'cborg'
import { boundedJson } from '../../../lib/http/index.ts'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { Caller, Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, parseSignedStatement, RoostError, shape } from '../../../overlay/index.ts'
import { askNode, type MonitorPart } from '../shared/index.ts'
import type { AlertApi } from './api.ts'
import { REPLY_BYTES_MAX, withOtherCells } from './other-cells.ts'
import { CHANGE_ACTION, CHANNELS_ATTRIBUTE, TEST_ACTION } from './protocol/index.ts'
import { changedSchema, createChangeSchema, reportSchema, testedSchema } from './schemas.ts'

const CHANGES_COUNT_MAX = 64
const FORWARD_MS = 60_000

const body = { required: true, content: { 'application/cbor': { schema: z.string().openapi({ format: 'binary' }) } } }
export const routes = {
  list: route('GET /alerts', {
    summary: 'List the alerts, rules, silences and recent notifications',
    // No scope, because the URL of a webhook is a secret.
    access: { callers: LOCAL_OR_PEER },
    request: { query: z.object({ member: z.string().optional().openapi({ description: 'Set by a client machine' }) }) },
    responses: json(reportSchema, 'The alerts of all cells; for a peer, those of this cell'),
  }),
  change: route('POST /alerts/changes', {
    summary: 'Change alert rules, targets or silences',
    access: { callers: LOCAL_OR_PEER, signed: CHANGE_ACTION },
    signing: {
      in: 'body',
      console: true,
      schema: createChangeSchema,
      body(request) {
        if (!request.isConsole || request.json['type'] === 'silence') return request.json
        // A command target would keep running on this machine after the browser's session has ended.
        throw new RoostError('DENIED', 'the web console can only silence alerts', { hint: 'use `roost alerts`' })
      },
    },
    description: `Takes one signed \`${CHANGE_ACTION}\` request, or a list. \`force\` accepts attributes that no machine has.`,
    request: { body, query: z.object({ force: z.enum(['true', 'false']).optional() }) },
    responses: json(changedSchema, 'The changes are stored'),
  }),
  test: route('POST /alerts/tests', {
    summary: "Send a test notification to the signer's targets",
    access: { callers: LOCAL_OR_PEER, signed: TEST_ACTION },
    signing: { in: 'body', schema: () => z.object({ ruleId: z.string().optional() }) },
    description: `Takes a signed \`${TEST_ACTION}\` request with the body \`{ ruleId? }\`.`,
    request: { body },
    responses: json(testedSchema, 'The result for each target'),
  }),
}

/** Creates the alert routes. Without `api`, they forward each request to a node. */
export function alertRoutes(host: Host, api: AlertApi | undefined): MonitorPart {
  const app = createRouter()
  app.openapi(routes.list, async (context) => {
    const viewer = viewerOf(host, context.env.caller, context.req.valid('query').member)
    const own = api ? api.report(viewer) : await forward(host, `?member=${viewer ?? ''}`, reportSchema)
    return context.json(context.env.caller.via === 'peer' ? own : await withOtherCells(host, own, viewer), 200)
  })
  app.openapi(routes.change, async (context) => {
    const [bytes, { force = 'false' }] = [await context.req.arrayBuffer(), context.req.valid('query')]
    if (!api) return context.json(await forward(host, `/changes?force=${force}`, changedSchema, bytes), 200)
    const statements: readonly SignedStatement[] = shape.list(parseSignedStatement, CHANGES_COUNT_MAX)(
      [decoded(bytes)].flat(),
      'changes',
    )
    if (statements.length === 0) throw shape.malformed('changes', 'a signed request')
    return context.json({ warnings: await api.change(statements, force === 'true') }, 200)
  })
  app.openapi(routes.test, async (context) => {
    const bytes = await context.req.arrayBuffer()
    if (!api) return context.json(await forward(host, '/tests', testedSchema, bytes), 200)
    return context.json({ deliveries: await api.test(parseSignedStatement(decoded(bytes))) }, 200)
  })
  return { app }
}

/** Returns the member whose targets a caller may see. A peer can claim only the member responsible for it. */
function viewerOf({ trust }: Host, { member, peer }: Caller, claimed: string | undefined): string | undefined {
  if (peer === undefined) return member?.id
  return trust.members?.sponsorOf(peer) === claimed ? claimed : undefined
}

function decoded(bytes: ArrayBuffer): unknown {
  try {
    return decode(new Uint8Array(bytes), { allowBigInt: false, rejectDuplicateMapKeys: true })
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the body is not a signed request', { cause })
  }
}

async function forward<Reply>(host: Host, path: string, schema: z.ZodType<Reply>, bytes?: ArrayBuffer): Promise<Reply> {
  const gateway = await host.gateway?.()
  const able = host.nodes
    .list()
    .filter(({ state, attributes }) => state === 'alive' && CHANNELS_ATTRIBUTE in attributes)
  const node = able.find(({ id }) => id === gateway) ?? able[0]
  if (!node)
    throw new RoostError('PEER_UNREACHABLE', 'no running node evaluates alerts', {
      hint: 'start a node that has the monitor plugin',
    })
  const response = await askNode(host, node, `/monitor/alerts${path}`, {
    ...(bytes && { method: 'POST', headers: { 'content-type': 'application/cbor' }, body: bytes }),
    signal: AbortSignal.timeout(FORWARD_MS),
  })
  const reply = schema.safeParse(await boundedJson(response, REPLY_BYTES_MAX))
  if (reply.success) return reply.data
  throw new RoostError('MESSAGE_MALFORMED', `node ${node.name} sent a malformed answer`)
}
