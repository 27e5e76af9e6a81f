import { statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { resolvesWithin, startTask, type Repeating, type TaskHost } from '../../../lib/common/index.ts'
import type { Log, PluginCheck } from '../../../overlay/contract/index.ts'
import { RoostError, Semaphore, type Attributes } from '../../../overlay/index.ts'
import { KERBEROS_ATTRIBUTE, kerberosTagOf, principalOf, setupFailure, type UnitOrder } from '../../protocol/index.ts'
import { findProgram } from '../system/index.ts'
import { hasEnded, noteInOutput, requireNotCancelled, type Unit } from '../unit.ts'
import { runKinit, type KerberosSettings, type KeytabEntry, type Ticket } from './kinit.ts'
import { destroyTicket, installTicket } from './unit-ticket.ts'

interface Dependencies {
  readonly host: TaskHost & { readonly log: Log }
  readonly settings: KerberosSettings
  /** A directory for kinit's output. It is emptied at the start. */
  readonly scratch: string
  /** Returns why a member's jobs must not use a keytab, if that is so. The reason does not name the file. */
  readonly keytabProblem: (member: string, keytab: string) => string | undefined
}

interface Renewal {
  /** In Unix time. */
  readonly dueAtMs: number
  readonly retryMs: number
  readonly hasFailed: boolean
}

/** How the last request with a keytab failed. */
interface Failure {
  readonly message: string
  /** The version of the keytab that was used (see `versionOf`). */
  readonly keytabVersion: string
}

/**
 * Matches kinit's words for a wrong key and for a locked account. Realms lock an account after a few wrong keys, so a
 * keytab that gets such an answer is not used again until it changes.
 */
const REJECTED =
  /Preauthentication failed|Password incorrect|Decrypt integrity check failed|credentials have been revoked/

const CHECK_MS = 1_000
/** How long a member's further units get the same ticket. It spares the KDC a request for each element of an array. */
const REUSE_MS = 60_000
/** The longest pause after a failed renewal. A short ticket is retried after a tenth of its lifetime. */
const RETRY_MS_MAX = 60_000
/** The same pause after a restart, when the lifetime is unknown. */
const RETRY_MS_RESTARTED = 5_000
/** How long the advertised members are not checked against the disk again. */
const OFFER_MS = 2_000
/** How long `roost doctor` waits for the realm, and how many keytabs it tries at once. */
const TRIAL_MS = 20_000
const TRIALS_COUNT_MAX = 8
const HINT = 'see docs/operations/sites.md#kerberos-tickets'

/**
 * Gives units the Kerberos tickets of their members, and replaces each when half of its lifetime is over. Every ticket
 * comes from the keytab, so the realm's limit on renewals does not apply, and nothing that a unit wrote is ever read.
 */
export class KerberosTickets {
  readonly #dependencies: Dependencies
  readonly #kinit = findProgram('kinit')
  readonly #closing = new AbortController()
  /** By `keyOf`, like the failures: the request that is under way, or else the ticket that may still be reused. */
  readonly #recent = new Map<string, Promise<Ticket>>()
  readonly #failures = new Map<string, Failure>()
  readonly #renewals = new Map<Unit, Renewal>()
  #task: Repeating | undefined
  #offer: { readonly atMs: number; readonly attributes: Attributes } | undefined

  private constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  static async open(dependencies: Dependencies): Promise<KerberosTickets> {
    await rm(dependencies.scratch, { recursive: true, force: true })
    return new KerberosTickets(dependencies)
  }

  /** Returns why a unit cannot get a ticket here, if that is so. */
  refusalFor(order: UnitOrder): string | undefined {
    const problem = order.kerberos ? this.#problemOf(principalOf(order)) : undefined
    return problem && `this node cannot give the job a Kerberos ticket: ${problem}`
  }

  /** Gives a unit its first ticket. Throws a set-up failure, after which the job tries another node. */
  async provide(unit: Unit): Promise<void> {
    unit.activity = 'getting a Kerberos ticket'
    try {
      await this.#install(unit)
    } catch (cause) {
      requireNotCancelled(unit)
      this.#dependencies.host.log.warn({ unit: unit.order.unitId, cause }, 'failed to get a Kerberos ticket')
      throw new RoostError('UNIT_FAILED', setupFailure(`no Kerberos ticket: ${this.#publicText(unit, cause)}`).reason)
    } finally {
      unit.activity = undefined
    }
  }

  /** Resumes the renewals for a unit that has survived a restart of the daemon. */
  rejoin(unit: Unit): void {
    if (unit.order.kerberos) this.#schedule(unit, { dueAtMs: 0, retryMs: RETRY_MS_RESTARTED, hasFailed: false })
  }

  attributes(): Attributes {
    const atMs = performance.now()
    if (this.#offer && atMs - this.#offer.atMs < OFFER_MS) return this.#offer.attributes
    const served = [...this.#dependencies.settings.members.keys()].filter((member) => !this.#problemOf(member))
    this.#offer = { atMs, attributes: served.length > 0 ? { [KERBEROS_ATTRIBUTE]: served.map(kerberosTagOf) } : {} }
    return this.#offer.attributes
  }

  checks(): PluginCheck[] {
    return [...this.#dependencies.settings.members].flatMap(([member, entry]) => {
      const problem = this.#problemOf(member) ?? this.#failureOf(entry)
      if (problem === undefined) return []
      const detail = `jobs get no ticket for ${entry.principal} from ${entry.keytab}: ${problem}`
      return { name: 'kerberos', state: 'warning', detail, hint: HINT }
    })
  }

  /** Gets a ticket for each member as a job would, so never from a rejected keytab. The result includes `checks`. */
  async tryAll(): Promise<PluginCheck[]> {
    const { members } = this.#dependencies.settings
    const turns = new Semaphore(TRIALS_COUNT_MAX)
    let isOver = false
    let servedCount = 0
    const tryOne = async ([member, entry]: [string, KeytabEntry]): Promise<void> => {
      if (isOver || this.#problemOf(member) !== undefined) return
      await this.#ticketOf(entry)
      servedCount++
    }
    // A failure is recorded for `checks`.
    const trials = Promise.allSettled(Array.from(members, (mapping) => turns.run(() => tryOne(mapping))))
    const isWhole = await resolvesWithin(trials, TRIAL_MS)
    isOver = true
    const checks = this.checks()
    const name = 'kerberos'
    if (!isWhole)
      checks.push({ name, state: 'warning', detail: `the realm took over ${TRIAL_MS / 1_000} s`, hint: HINT })
    if (servedCount > 0)
      checks.push({ name, state: 'ok', detail: `got a ticket for ${servedCount} of ${members.size} mapped members` })
    return checks
  }

  /** Stops renewing. Running units keep their tickets for the next daemon. */
  close(): void {
    this.#closing.abort()
    this.#task?.stop()
  }

  #problemOf(member: string): string | undefined {
    const entry = this.#dependencies.settings.members.get(member)
    if (!entry) return 'its owner has not mapped the member to a principal'
    if (!this.#kinit) return "MIT's kinit was not installed when the daemon started"
    const rejection = REJECTED.exec(this.#failureOf(entry) ?? '')?.[0]
    if (rejection) return `the realm rejected the keytab (${rejection}), so it is not used until its file changes`
    return this.#dependencies.keytabProblem(member, entry.keytab)
  }

  /** Returns why the last request failed, if it did and the keytab is still the same. */
  #failureOf(entry: KeytabEntry): string | undefined {
    const failure = this.#failures.get(keyOf(entry))
    return failure && failure.keytabVersion === versionOf(entry.keytab) ? failure.message : undefined
  }

  async #install(unit: Unit): Promise<void> {
    const member = principalOf(unit.order)
    const problem = this.#problemOf(member)
    if (problem !== undefined) throw new Error(problem)
    const ticket = await this.#ticketOf(this.#dependencies.settings.members.get(member)!)
    if (hasEnded(unit) || this.#closing.signal.aborted) return
    installTicket(unit, ticket)
    const { requestedAtMs, lifetimeMs } = ticket
    const retryMs = Math.min(lifetimeMs / 10, RETRY_MS_MAX)
    this.#schedule(unit, { dueAtMs: requestedAtMs + lifetimeMs / 2, retryMs, hasFailed: false })
  }

  async #ticketOf(entry: KeytabEntry): Promise<Ticket> {
    const key = keyOf(entry)
    const earlier = this.#recent.get(key)
    const ticket = earlier && (await earlier)
    if (ticket && Date.now() - ticket.requestedAtMs < Math.min(ticket.lifetimeMs / 4, REUSE_MS)) return ticket
    // Another unit may have asked while this one waited.
    const latest = this.#recent.get(key)
    if (latest && latest !== earlier) return latest
    const { settings, scratch } = this.#dependencies
    const keytabVersion = versionOf(entry.keytab)
    const request = runKinit({ kinit: this.#kinit!, scratch }, settings, entry, this.#closing.signal)
    this.#recent.set(key, request)
    request.then(
      () => this.#failures.delete(key),
      ({ message }: Error) => {
        this.#failures.set(key, { message, keytabVersion })
        this.#recent.delete(key)
      },
    )
    return request
  }

  #schedule(unit: Unit, renewal: Renewal): void {
    this.#renewals.set(unit, renewal)
    if (this.#closing.signal.aborted) return
    const options = { name: 'Kerberos ticket renewal', intervalMs: CHECK_MS, keepsPace: true }
    this.#task ??= startTask(this.#dependencies.host, options, (fail) => this.#renewDue(fail))
  }

  async #renewDue(fail: (thrown: unknown, item: string) => void): Promise<void | 'idle'> {
    for (const unit of this.#renewals.keys()) if (hasEnded(unit)) this.#renewals.delete(unit)
    if (this.#renewals.size === 0) {
      this.#task?.stop()
      this.#task = undefined
    }
    const due = [...this.#renewals].filter(([, { dueAtMs }]) => dueAtMs <= Date.now())
    if (due.length === 0) return 'idle'
    await Promise.all(
      due.map(([unit, renewal]) => this.#renew(unit, renewal).catch((thrown) => fail(thrown, unit.order.unitId))),
    )
    return undefined
  }

  /** Renews a ticket, and tells the unit when that begins to fail and when it works again. */
  async #renew(unit: Unit, { retryMs, hasFailed }: Renewal): Promise<void> {
    try {
      await this.#install(unit)
    } catch (cause) {
      if (hasEnded(unit) || this.#closing.signal.aborted) return
      this.#renewals.set(unit, { dueAtMs: Date.now() + retryMs, retryMs, hasFailed: true })
      const { settings, host } = this.#dependencies
      if (!settings.members.has(principalOf(unit.order))) destroyTicket(unit, host.log)
      if (!hasFailed) noteInOutput(unit, `cannot renew the Kerberos ticket: ${this.#publicText(unit, cause)}`)
      throw cause
    }
    if (hasFailed && !hasEnded(unit)) noteInOutput(unit, 'renewed the Kerberos ticket')
  }

  /** Words an error for the job's record, which other members can read. */
  #publicText({ order }: Unit, cause: unknown): string {
    const { message } = cause as Error
    const entry = this.#dependencies.settings.members.get(principalOf(order))
    return entry ? message.replaceAll(entry.keytab, 'KEYTAB').replaceAll(entry.principal, 'PRINCIPAL') : message
  }
}

/** Identifies credentials. Members who share them also share one attempt, because the realm counts attempts by principal. */
function keyOf({ principal, keytab }: KeytabEntry): string {
  return JSON.stringify([principal, keytab])
}

/** Returns a text that changes when a file is written, touched or replaced. */
function versionOf(file: string): string {
  try {
    const { ino, size, mtimeMs } = statSync(file)
    return `${ino} ${size} ${mtimeMs}`
  } catch {
    // `keytabProblem` says why.
    return 'unreadable'
  }
}
