import { readFile } from 'node:fs/promises'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { decodeText, oneLine } from '../../../../lib/terminal/index.ts'
import type { DeliveryReport } from '../../alerts/index.ts'
import { TEST_ACTION, type Change, type Target } from '../../alerts/protocol/index.ts'
import { NOTIFY_HINT } from './listings.ts'
import { applyChanges, fetchReport, findRule, postSigned } from './requests.ts'

export type TargetFlags = Partial<Record<Target['type'], readonly string[]>>

/** Implements `roost alerts notify`. */
export async function notify(
  context: CommandContext,
  name: string | undefined,
  flags: TargetFlags & { readonly none?: true },
): Promise<void> {
  const { output } = context
  const before = await fetchReport(context)
  const ruleId = name === undefined ? undefined : findRule(before, name).id
  const change = await notifyChange(context, ruleId, flags)
  const hasTargets = change.targets.length > 0
  if (hasTargets && flags.none) throw new RoostError('USAGE', '--none cannot be combined with a target')
  const after = hasTargets || flags.none ? await applyChanges(context, [change]) : before
  const [earlier = [], targets = []] = [before, after].map(
    (report) => (ruleId ? findRule(report, ruleId) : report).notify,
  )
  output.document({ notify: targets })
  for (const target of earlier) if (!targets.includes(target)) output.progress(`no longer notifying ${oneLine(target)}`)
  for (const target of targets) output.line(oneLine(target))
  if (targets.length === 0) output.progress(`no targets; set some with ${NOTIFY_HINT}`)
  if (hasTargets) output.progress(`try it with \`roost alerts test${name ? ` ${name}` : ''}\``)
}

/** Implements `roost alerts test`. */
export async function test(context: CommandContext, name: string | undefined): Promise<void> {
  const { output } = context
  const body = name === undefined ? {} : { ruleId: findRule(await fetchReport(context), name).id }
  const signed = await context.sign(TEST_ACTION, body)
  if (process.stderr.isTTY) output.progress('sending a test notification')
  const { deliveries } = await postSigned<{ deliveries: DeliveryReport[] }>(context, 'tests', signed)
  for (const { to, state, node } of deliveries) if (state === 'sent') output.line(oneLine(`${to}: sent by ${node}`))
  const failures = deliveries
    .filter(({ state }) => state !== 'sent')
    .map(({ to, error }) => `${to}: ${error ?? 'no result yet'}`)
  if (failures.length > 0)
    throw new RoostError('NOTIFICATION_FAILED', oneLine(failures.join('; ')), { data: { deliveries } })
  output.document({ deliveries })
}

export async function notifyChange(
  context: CommandContext,
  ruleId: string | undefined,
  flags: TargetFlags,
): Promise<Extract<Change, { readonly type: 'notify' }>> {
  const targets: Target[] = []
  for (const type of ['mail', 'webhook', 'command'] as const)
    for (const to of flags[type] ?? [])
      targets.push({ type, to: type === 'webhook' && to.startsWith('@') ? await readUrl(to.slice(1)) : to })
  return { type: 'notify', ...(ruleId && { ruleId }), targets, origin: await context.node() }
}

async function readUrl(file: string): Promise<string> {
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw new RoostError('FILE_UNREADABLE', `--webhook: cannot read ${file} (${cause.code})`, { cause })
  })
  return decodeText(bytes, file, 'FILE_UNREADABLE').trim()
}
