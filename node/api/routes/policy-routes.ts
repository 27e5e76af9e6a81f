import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL, POLICY_CHARS_MAX } from '../../../overlay/index.ts'

/** The most cases in one test. Each blocks the daemon for about 0.5 ms. */
const CASES_COUNT_MAX = 1_000

const strings = z.array(z.string())
const word = z.string().max(1_024)
const text = z.string().max(POLICY_CHARS_MAX)
const decision = z
  .enum(['allow', 'deny', 'depends'])
  .openapi({ description: '`depends`: on the node, which was not given.' })

const querySchema = z.object({
  member: word,
  action: word,
  attributes: z.record(word, word).default({}).openapi({
    description: "The resource's attributes as text, and `node`, `node.LABEL`, `member.role` and `member.groups`.",
  }),
})
const caseSchema = querySchema.extend({
  expect: decision,
  rule: word.optional().openapi({ description: 'The id of a rule that must deny the request.' }),
})
const explanationSchema = z
  .object({
    decision,
    reason: z.string(),
    member: z.object({ id: z.string(), name: z.string(), role: z.string(), groups: strings }),
    resource: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), strings])),
    rules: z.array(
      z.object({
        id: z.string().optional(),
        line: z.int(),
        reason: z.string().optional(),
        text: z.string(),
        outcome: z.enum(['forbids', 'fails', 'passes', 'depends-on-node']),
      }),
    ),
  })
  .openapi('PolicyExplanation')
const testReportSchema = z
  .object({
    ruleCount: z.int(),
    results: z
      .array(z.object({ isPassed: z.boolean(), decision: decision.optional(), reason: z.string() }))
      .openapi({ description: 'One per case, in order. An invalid case has no decision.' }),
    warnings: strings,
  })
  .openapi('PolicyTest')
const changeSchema = z
  .strictObject({ text: text.optional(), program: word.optional(), force: z.boolean().optional() })
  .openapi({
    description:
      'An omitted field stays as it is, and an empty one is removed. `force` sets rules that appear to be mistakes.',
  })
const nodePolicySchema = z
  .object({ text: z.string(), program: z.string(), schema: z.string(), warnings: strings })
  .openapi('NodePolicy')

export type PolicyQuery = z.infer<typeof querySchema>
export type PolicyCase = z.infer<typeof caseSchema>
export type PolicyExplanation = z.infer<typeof explanationSchema>
export type PolicyTestReport = z.infer<typeof testReportSchema>
export type NodePolicyChange = z.infer<typeof changeSchema>
export type NodePolicyReport = z.infer<typeof nodePolicySchema>

export interface PolicySurface {
  /** Updates the nodes of other cells, which a query may name. */
  refreshNodes(): Promise<unknown>
  readonly explainer: {
    explain(query: PolicyQuery, draft?: string): Promise<PolicyExplanation>
    test(draft: string, cases: readonly PolicyCase[]): PolicyTestReport
  }
  readonly own: {
    report(): NodePolicyReport
    change(change: NodePolicyChange): Promise<NodePolicyReport>
  }
}

export const routes = {
  explain: route('POST /vo/policy/explain', {
    summary: 'Explain the decision on one request, under the policies in force or under the draft in `text`',
    access: { callers: LOCAL },
    audit: { when: 'refused' },
    request: body(querySchema.extend({ text: text.optional() })),
    responses: json(explanationSchema, 'The decision and the rules'),
  }),
  test: route('POST /vo/policy/test', {
    summary: 'Check a draft of the grid policy against expected decisions',
    access: { callers: LOCAL },
    audit: { when: 'refused' },
    request: body(z.object({ text, cases: z.array(caseSchema).max(CASES_COUNT_MAX).default([]) })),
    responses: json(testReportSchema, 'The results'),
  }),
  show: route('GET /node/policy', {
    summary: "Get this node's own policy",
    access: { callers: ['owner'] },
    responses: json(nodePolicySchema, 'The policy'),
  }),
  change: route('PUT /node/policy', {
    summary: "Set this node's own rules or authorisation program",
    access: { callers: ['owner'], console: false },
    audit: { action: 'node.policy' },
    request: body(changeSchema),
    responses: json(nodePolicySchema, 'The policy, saved and in force'),
  }),
}

/** Creates the routes that try out the grid policy and manage this node's own. */
export function policyRoutes(policies: PolicySurface) {
  return createRouter()
    .openapi(routes.explain, async (context) => {
      const { text: draft, ...query } = context.req.valid('json')
      await policies.refreshNodes()
      return context.json(await policies.explainer.explain(query, draft), 200)
    })
    .openapi(routes.test, async (context) => {
      const { text: draft, cases } = context.req.valid('json')
      await policies.refreshNodes()
      return context.json(policies.explainer.test(draft, cases), 200)
    })
    .openapi(routes.show, (context) => context.json(policies.own.report(), 200))
    .openapi(routes.change, async (context) => context.json(await policies.own.change(context.req.valid('json')), 200))
}
