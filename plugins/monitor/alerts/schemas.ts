import { z } from '@hono/zod-openapi'
import { unreachedSchema } from '../../../lib/http/routes/index.ts'

const text = z.string()
const texts = z.array(text)
const optionalText = text.optional()
const number = z.number()
const flag = z.boolean()
const on = z.enum(['machine', 'volume'])
const severity = z.enum(['warning', 'critical'])

const ruleSchema = z.object({
  id: text,
  name: text,
  owner: optionalText.openapi({ description: "The owner's name. Absent for a built-in rule." }),
  ownerId: optionalText,
  isOwn: flag,
  on,
  when: text,
  clear: optionalText,
  forMs: number,
  cooldownMs: number,
  severity,
  summary: optionalText,
  createdAtMs: number,
  notify: texts,
})

const deliverySchema = z.object({
  id: text,
  rule: text,
  subject: text,
  event: z.enum(['firing', 'resolved', 'test']),
  to: text.openapi({ description: "The target. Of another member's, only the kind is shown." }),
  isOwn: flag,
  state: z.enum(['sending', 'waiting', 'retrying', 'sent', 'failed']),
  attemptsCount: number,
  node: optionalText,
  error: optionalText,
  atMs: number,
})

export const reportSchema = z.object({
  alerts: z.array(
    z.object({
      rule: text,
      ruleId: text,
      on,
      subject: text,
      subjectId: text,
      state: z.enum(['firing', 'pending', 'resolved']),
      severity,
      summary: text,
      values: z.record(text, text),
      sinceMs: number,
      silencedUntilMs: number.optional(),
      /** Set if a silence for the whole rule covers it. */
      isRuleSilenced: flag.optional(),
      canSilence: flag,
    }),
  ),
  rules: z.array(ruleSchema),
  silences: z.array(
    z.object({
      rule: text,
      ruleId: text,
      subject: optionalText,
      subjectId: optionalText,
      untilMs: number,
      by: text,
      reason: optionalText,
    }),
  ),
  deliveries: z.array(deliverySchema),
  notify: texts.openapi({ description: "The caller's default targets" }),
  unreached: z.array(unreachedSchema).optional().openapi({ description: 'The machines whose alerts may be missing' }),
})
export const changedSchema = z.object({ warnings: texts })
export const testedSchema = z.object({ deliveries: z.array(deliverySchema) })

export type AlertReport = z.infer<typeof reportSchema>
export type RuleReport = z.infer<typeof ruleSchema>
export type DeliveryReport = z.infer<typeof deliverySchema>

/** Describes a change as a program sends it to `/v1`. */
export function createChangeSchema(): z.ZodType {
  const change = (type: string, fields: z.ZodRawShape): z.ZodType => z.object({ type: z.literal(type), ...fields })
  const rule = z.object({
    on: text,
    when: text,
    clear: optionalText,
    forMs: z.int(),
    cooldownMs: z.int(),
    severity: text,
    summary: optionalText,
    createdAtMs: z.int(),
  })
  const targets = z.array(z.object({ type: z.enum(['mail', 'webhook', 'command']), to: text }))
  return z.union([
    change('rule', { name: text, owner: optionalText, rule: rule.optional() }),
    change('notify', { ruleId: optionalText, targets, origin: optionalText }),
    change('silence', { ruleId: text, subjectId: optionalText, forMs: z.int(), reason: optionalText }),
  ])
}
