import { setTimeout as sleep } from 'node:timers/promises'
import type { SignedStatement } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, shape } from '../../../overlay/index.ts'
import {
  CHANGE_ACTION,
  channelsOf,
  denialOf,
  isFinished,
  keyOf,
  MEMBER_CHANGES_COUNT_MAX,
  QUEUED,
  ruleIdOf,
  signedChangeShape,
  TEST_ACTION,
  type Change,
  type Delivery,
  type Recipient,
  type Rule,
  type SignedChange,
} from './protocol/index.ts'
import { NO_SENDER, Reporter, type AlertParts } from './report.ts'
import { checkRule } from './rule-check.ts'
import type { AlertReport, DeliveryReport } from './schemas.ts'
import { isPrivateUrl, problemWith, targetText } from './targets.ts'

/** How long a test waits for its results. */
const TEST_MS = 50_000
const POLL_MS = 100

const testShape = shape.record({ ruleId: shape.optional(shape.text(160)) })

/** Implements the alert routes on a node. */
export class AlertApi {
  readonly #parts: AlertParts

  constructor(parts: AlertParts) {
    this.#parts = parts
  }

  report(viewer: string | undefined): AlertReport {
    this.#parts.alerting.refresh()
    return new Reporter(this.#parts, viewer).report()
  }

  /** Checks all changes, then stores and spreads them. Returns warnings. */
  async change(statements: readonly SignedStatement[], isForced: boolean): Promise<string[]> {
    const { host, alerting } = this.#parts
    alerting.refresh()
    const changes = statements.map((statement) => {
      host.trust.check(statement, CHANGE_ACTION, { fresh: true })
      const signed = readChange(statement)
      host.audit?.describe(CHANGE_ACTION, { member: signed.signer, ...auditDetails(signed.statement.body) })
      return signed
    })
    const named = changes.flatMap(({ signer, statement: { body } }) =>
      body.type === 'rule' ? [ruleIdOf(body.name, body.owner ?? signer)] : [],
    )
    for (const signed of changes) this.#check(signed, named, isForced)
    for (const signed of changes)
      if (!alerting.ledger.put({ type: 'change', signed }))
        throw new RoostError(
          'CONFLICT',
          `a member can have at most ${MEMBER_CHANGES_COUNT_MAX} rules, target lists and silences`,
          {
            hint: 'reuse the name of an existing or recently removed rule',
          },
        )
    alerting.ledger.prune()
    const { isSaved, isCopied } = await alerting.flush()
    if (!isSaved && !isCopied)
      throw new RoostError('STORE_FAILED', 'the change is in effect, but could not be written to disk', {
        certain: false,
      })
    const warnings = await Promise.all(changes.map((signed) => this.#warningsAbout(signed)))
    const isAtRisk = !isCopied && alerting.machines.list().length > 1
    return [...warnings.flat(), ...(isAtRisk ? ['no other machine has a copy of this change yet'] : [])]
  }

  /** Sends a test to the signer's targets along the path that real alerts take, and waits for the results. */
  async test(signed: SignedStatement): Promise<DeliveryReport[]> {
    const { host, alerting } = this.#parts
    const { ledger, dispatcher } = alerting
    const { id: member } = host.trust.check(signed, TEST_ACTION, { fresh: true })
    host.audit?.describe(TEST_ACTION, { member })
    const { ruleId } = testShape(signed.statement.body, 'test')
    const recipients = this.#recipientsOf(member, ruleId)
    if (recipients.length === 0)
      throw new RoostError('USAGE', 'you have no targets to test', {
        hint: 'add one with `roost alerts notify --mail ADDRESS`, `--webhook URL` or `--command COMMAND`',
      })
    alerting.refresh()
    const atMs = Math.floor(host.runtime.wallMs)
    const about = {
      ...{ ...QUEUED, event: 'test' as const, episode: atMs, atMs, sinceMs: atMs, values: {} },
      ruleKey: ruleId === undefined ? '' : this.#requireRule(ruleId).key,
      // An id of its own keeps the test from queueing behind a real notification.
      subjectId: 'test',
      subject: alerting.machines.get(host.self)?.name ?? '',
    }
    const queued = recipients.map((recipient): Delivery => {
      const failure = { state: 'failed', error: NO_SENDER[recipient.type] } as const
      return { ...about, recipient: recipient.id, ...(dispatcher.sendersFor(recipient).length === 0 && failure) }
    })
    for (const delivery of queued) ledger.put(delivery)
    const current = (): Delivery[] => queued.map((one) => ledger.get('delivery', keyOf(one)) ?? one)
    const untilMs = host.runtime.nowMs + TEST_MS
    while (!current().every(isFinished) && host.runtime.nowMs < untilMs) await sleep(POLL_MS, undefined, { ref: false })
    return current().flatMap((delivery) => new Reporter(this.#parts, member).delivery(delivery) ?? [])
  }

  /** `named` lists the rules that the same request adds or removes. */
  #check(signed: SignedChange, named: readonly string[], isForced: boolean): void {
    const { host, alerting, authority } = this.#parts
    const { body, atMs } = signed.statement
    if (!authority.isAuthentic(signed)) throw new RoostError('USAGE', 'the change has an unknown or empty field')
    const denial = denialOf(body, signed.signer, authority)
    if (denial)
      throw new RoostError('DENIED', denial, { hint: 'to change only what you receive, use `roost alerts notify`' })
    if (atMs <= (alerting.ledger.get('change', keyOf({ type: 'change', signed }))?.signed.statement.atMs ?? 0))
      throw new RoostError('CONFLICT', 'a later change has replaced this one', {
        hint: "check the machines' clocks, and try again",
      })
    if (body.type === 'rule') {
      const machines = alerting.machines.list().map(({ attributes }) => attributes)
      if (body.rule) checkRule(body.rule, { machines, isForced, runtime: host.runtime })
      else this.#requireRule(ruleIdOf(body.name, body.owner ?? signed.signer))
    } else if (body.ruleId !== undefined && !named.includes(body.ruleId)) this.#requireRule(body.ruleId)
    for (const target of body.type === 'notify' ? body.targets : []) {
      const problem = problemWith(target)
      if (problem)
        throw new RoostError('USAGE', `--${target.type}: ${problem}`, { hint: 'see `roost help alerts notify`' })
    }
  }

  async #warningsAbout({ signer, statement: { body } }: SignedChange): Promise<string[]> {
    if (body.type !== 'notify' || body.targets.length === 0) return []
    const { host, alerting } = this.#parts
    const warnings: string[] = []
    for (const recipient of this.#recipientsOf(signer, body.ruleId)) {
      const isPrivate = recipient.type === 'webhook' && (await isPrivateUrl(recipient.to))
      const channels = isPrivate ? ['private'] : ['private', 'webhook']
      const [only, other] = alerting.dispatcher
        .sendersFor(recipient)
        .filter(
          (one) =>
            recipient.type !== 'webhook' ||
            host.trust.members?.ownersOf?.(one.id).includes(signer) ||
            channelsOf(one).some((channel) => channels.includes(channel)),
        )
      const webhook = isPrivate ? 'alertPrivateWebhooks' : 'alertWebhooks'
      const key = { mail: 'mail', command: 'alertCommands', webhook }[recipient.type]
      const risk = only
        ? `only ${only.name} can send it, so it waits while that machine is down`
        : 'no running machine can send it'
      if (!only || (!other && alerting.machines.participants.length > 1))
        warnings.push(
          `${targetText(recipient)}: ${risk}; see plugins.monitor.${key} in docs/reference/configuration.md`,
        )
    }
    return warnings
  }

  #recipientsOf(member: string, ruleId: string | undefined): Recipient[] {
    const { settings } = this.#parts.alerting.ledger
    const all = ruleId === undefined ? settings.defaultsOf(member) : settings.recipientsOf(this.#requireRule(ruleId))
    return all.filter((recipient) => recipient.member === member)
  }

  #requireRule(id: string): Rule {
    const rule = this.#parts.alerting.ledger.settings.ruleById(id)
    if (rule) return rule
    throw new RoostError('ALERT_NOT_FOUND', `alert rule ${id} does not exist`)
  }
}

/** Validates a change. Its fields come from a user, so an invalid one is a usage error. */
function readChange(statement: SignedStatement): SignedChange {
  try {
    return signedChangeShape(statement, 'change')
  } catch (cause) {
    const problem = asRoostError(cause).message.replace(/^change\.(rule\.)?/, '')
    throw new RoostError('USAGE', problem, { cause, hint: 'see `roost help alerts` and docs/reference/limits.md' })
  }
}

/** Describes a change for the audit log, without its targets. */
function auditDetails(change: Change): { action: string; object: string; detail: string } {
  if (change.type === 'rule')
    return {
      action: change.rule ? 'alerts.set' : 'alerts.remove',
      object: change.name,
      detail: change.rule?.when ?? '',
    }
  const object = change.ruleId?.split('/').at(-1) ?? ''
  if (change.type === 'notify')
    return { action: 'alerts.notify', object, detail: change.targets.map(({ type }) => type).join() }
  return { action: change.forMs > 0 ? 'alerts.silence' : 'alerts.unsilence', object, detail: change.subjectId ?? '' }
}
