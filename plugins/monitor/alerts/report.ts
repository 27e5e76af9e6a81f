import type { Host } from '../../../overlay/contract/index.ts'
import { notificationId, readableValues } from './notification.ts'
import { alertKey, DAY_MS, denialOf, isFinished, isFiring } from './protocol/index.ts'
import type { Alert, Alerting, Authority, Delivery, Recipient } from './protocol/index.ts'
import type { AlertReport, DeliveryReport } from './schemas.ts'
import { targetText } from './targets.ts'

/** The number of deliveries in a report. Successful ones are left out first. */
const DELIVERIES_COUNT_MAX = 200

/** Why a kind of target has no sender. */
export const NO_SENDER = {
  mail: 'no running machine is set up to send mail; set plugins.monitor.mail',
  command: 'no running machine belongs to the member or lists them in plugins.monitor.alertCommands',
  webhook: 'no running machine belongs to the member or has plugins.monitor.alertWebhooks: true',
} as const

export interface AlertParts {
  readonly host: Pick<Host, 'self' | 'runtime' | 'trust' | 'audit'>
  readonly alerting: Alerting
  readonly authority: Authority
}

type AlertRow = AlertReport['alerts'][number]

/** Describes the ledger to one member, without the others' targets. */
export class Reporter {
  readonly #parts: AlertParts
  readonly #viewer: string | undefined

  constructor(parts: AlertParts, viewer: string | undefined) {
    this.#parts = parts
    this.#viewer = viewer
  }

  report(): AlertReport {
    const { ledger } = this.#parts.alerting
    const { settings } = ledger
    const rules = [...settings.rules.values()].map((rule) => ({
      id: rule.id,
      name: rule.name,
      owner: rule.owner && this.#memberName(rule.owner),
      ownerId: rule.owner,
      isOwn: rule.owner !== undefined && rule.owner === this.#viewer,
      ...rule.definition,
      notify: settings.recipientsOf(rule).map((one) => this.#targetText(one)),
    }))
    const deliveries = ledger
      .list('delivery')
      .sort((one, other) => Number(one.state === 'sent') - Number(other.state === 'sent') || other.atMs - one.atMs)
      .slice(0, DELIVERIES_COUNT_MAX)
      .sort((one, other) => other.atMs - one.atMs)
    return {
      alerts: this.#alerts(),
      rules: rules.sort((one, other) => compare(one.name, other.name)),
      silences: this.#silences(),
      deliveries: deliveries.flatMap((delivery) => this.delivery(delivery) ?? []),
      notify: this.#viewer ? settings.defaultsOf(this.#viewer).map(targetText) : [],
    }
  }

  delivery(delivery: Delivery): DeliveryReport | undefined {
    const { ledger, dispatcher, machines } = this.#parts.alerting
    const { ruleKey, subject, event, state, attemptsCount, senders, error, atMs } = delivery
    const recipient = ledger.settings.recipientOf(delivery)
    if (!recipient || state === 'cancelled') return undefined
    const hasNoSender = !isFinished(delivery) && dispatcher.sendersFor(recipient).length === 0
    const isWaiting = hasNoSender || (error !== undefined && attemptsCount === 0)
    const openState = isWaiting ? 'waiting' : error ? 'retrying' : 'sending'
    return {
      id: notificationId(delivery, this.#parts.host.trust.vo),
      rule: ledger.settings.rules.get(ruleKey)?.name ?? 'test',
      subject,
      event,
      to: this.#targetText(recipient),
      isOwn: recipient.member === this.#viewer,
      state: state === 'sent' || state === 'failed' ? state : openState,
      attemptsCount,
      node: state === 'refused' ? undefined : machines.get(senders.at(-1) ?? '')?.name,
      error: hasNoSender ? NO_SENDER[recipient.type] : error,
      atMs,
    }
  }

  #alerts(): AlertRow[] {
    const { ledger, evaluator, machines } = this.#parts.alerting
    const alerts = ledger.list('alert')
    const rows = new Map<string, AlertRow | undefined>()
    for (const { resolvedAtMs: atMs = 0, ...alert } of alerts)
      if (atMs > this.#parts.host.runtime.wallMs - DAY_MS)
        rows.set(alertKey(alert), this.#alert({ ...alert, atMs }, 'resolved'))
    const isCurrent = (subjectId: string): boolean => !machines.get(subjectId) || machines.isUp(subjectId)
    const shared = ledger.list('pending').filter(({ isPending, subjectId }) => isPending && isCurrent(subjectId))
    for (const one of [...shared, ...evaluator.pending]) rows.set(alertKey(one), this.#alert(one, 'pending'))
    for (const alert of alerts.filter(isFiring)) rows.set(alertKey(alert), this.#alert(alert, 'firing'))
    return [...rows.values()].filter((row) => row !== undefined).sort(byUrgency)
  }

  #alert(
    alert: Pick<Alert, 'ruleKey' | 'subject' | 'subjectId' | 'values' | 'atMs'>,
    state: AlertRow['state'],
  ): AlertRow | undefined {
    const { host, alerting, authority } = this.#parts
    const { subject, subjectId } = alert
    const rule = alerting.ledger.settings.rules.get(alert.ruleKey)
    if (!rule) return undefined
    const { on, severity, when, summary = when } = rule.definition
    const untilMs = alerting.ledger.settings.silencedUntilMs(rule, subjectId)
    const silence = { type: 'silence', ruleId: rule.id, subjectId, forMs: 0 } as const
    return {
      ...{ rule: rule.name, ruleId: rule.id, on, subject, subjectId, state, severity },
      summary: `${subject}: ${summary}`,
      values: readableValues(alert.values, on),
      sinceMs: alert.atMs,
      silencedUntilMs: untilMs > host.runtime.wallMs ? untilMs : undefined,
      ...(alerting.ledger.settings.silencedUntilMs(rule, undefined) > host.runtime.wallMs && { isRuleSilenced: true }),
      canSilence: this.#viewer !== undefined && denialOf(silence, this.#viewer, authority) === undefined,
    }
  }

  #silences(): AlertReport['silences'] {
    const { ledger, machines } = this.#parts.alerting
    return ledger.settings.silences.flatMap(({ ruleId, subjectId, untilMs, by, reason }) => {
      const rule = ledger.settings.ruleById(ruleId)?.name
      if (rule === undefined || untilMs <= this.#parts.host.runtime.wallMs) return []
      const subject = subjectId && (machines.get(subjectId)?.name ?? subjectId)
      return [{ rule, ruleId, subject, subjectId, untilMs, by: this.#memberName(by), reason }]
    })
  }

  #targetText(recipient: Recipient): string {
    const { member, type } = recipient
    return member === this.#viewer ? targetText(recipient) : `${type} of ${this.#memberName(member)}`
  }

  #memberName(id: string): string {
    return this.#parts.host.trust.members?.get(id)?.name ?? id
  }
}

/** Sorts the most urgent state and severity first, which is their alphabetical order. */
export function byUrgency(one: AlertRow, other: AlertRow): number {
  const order = ({ state, severity, rule, subject }: AlertRow): string => [state, severity, rule, subject].join(' ')
  return compare(order(one), order(other))
}

function compare(one: string, other: string): number {
  return Number(one > other) - Number(one < other)
}
