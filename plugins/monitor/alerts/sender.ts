import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import {
  checkMailCommand,
  DeliveryError,
  PermanentDeliveryError,
  pipeToCommand,
  postWebhook,
} from '../../../lib/common/index.ts'
import { isPrivateEndpoint } from '../../../lib/http/index.ts'
import type { Host, MailSetting, PluginCheck } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { mailFor, notificationOf, variablesFor, type AlertNotification } from './notification.ts'
import type { Delivery, Outcome, Recipient, Rule } from './protocol/index.ts'
import { isPrivateUrl, problemWith } from './targets.ts'

type Permission = 'alertCommands' | 'alertPrivateWebhooks'
type SenderHost = Pick<Host, 'config' | 'trust' | 'service'>

/** Sends notifications from this machine, as far as its owner allows. */
export class Sender {
  readonly #trust: Host['trust']
  readonly #signal: AbortSignal
  readonly #mailCommand: string | undefined
  readonly #allowed: Readonly<Record<Permission, readonly string[]>>
  readonly #mailsForAll: boolean
  readonly #postsForAll: boolean

  /** Throws `CONFIG_MALFORMED` for an invalid setting. */
  constructor(host: SenderHost, signal: AbortSignal) {
    this.#trust = host.trust
    this.#signal = signal
    this.#mailCommand = mailCommandOf(host)
    const webhooks = host.config['alertWebhooks'] ?? undefined
    if (webhooks !== undefined && typeof webhooks !== 'boolean')
      throw new RoostError('CONFIG_MALFORMED', 'plugins.monitor.alertWebhooks must be true or false')
    const privateWebhooks = membersIn(host, 'alertPrivateWebhooks')
    this.#allowed = {
      alertCommands: membersIn(host, 'alertCommands'),
      alertPrivateWebhooks: webhooks === false ? [] : privateWebhooks,
    }
    this.#postsForAll = webhooks === true
    // The job plugin's mail command was set up for this node's jobs, not as a relay for the whole grid.
    this.#mailsForAll = Boolean(host.config['mail'])
  }

  /** What this node may send for other members or, with the prefix `own-`, only for its user. */
  get channels(): string[] {
    const own = (type: string): string[] => (this.#trust.user === undefined ? [] : [`own-${type}`])
    const mail = this.#mailsForAll ? ['mail'] : own('mail')
    const channels = [
      ...(this.#allowed.alertCommands.length > 0 ? ['command'] : []),
      ...(this.#mailCommand === undefined ? [] : mail),
      ...(this.#allowed.alertPrivateWebhooks.length > 0 ? ['private'] : []),
      ...(this.#postsForAll ? ['webhook'] : own('webhook')),
    ]
    // A node with an empty list would not evaluate rules either.
    return channels.length > 0 ? channels.sort() : ['none']
  }

  /** Makes one attempt. All members see its error, which therefore never contains the target. */
  async send(delivery: Delivery, recipient: Recipient, rule: Rule | undefined): Promise<Outcome> {
    const problem = problemWith(recipient)
    if (problem) return { state: 'failed', error: problem }
    try {
      await this.#deliver(recipient, notificationOf(delivery, rule, this.#trust.vo))
      return { state: 'sent' }
    } catch (thrown) {
      const { message, code, cause } = thrown as NodeJS.ErrnoException
      if (thrown instanceof RoostError || cause instanceof RoostError) return { state: 'refused', error: message }
      if (thrown instanceof PermanentDeliveryError) return { state: 'failed', error: message }
      if (thrown instanceof DeliveryError) return { state: 'retrying', error: message }
      // The messages of network errors name the host.
      return {
        state: 'retrying',
        error: `the ${recipient.type} failed (${typeof code === 'string' ? code : 'no answer'})`,
      }
    }
  }

  checks(): PluginCheck[] {
    const strangers = Object.entries(this.#allowed).flatMap(([key, names]): PluginCheck[] =>
      names
        .filter((name) => !this.#trust.members?.get(name))
        .map((name) => ({
          name: 'alerts',
          state: 'warning',
          detail: `plugins.monitor.${key}: "${name}" is not a member's id, so it allows nothing`,
          hint: 'use the full id from `roost vo members --json`',
        })),
    )
    // The job plugin checks its own command.
    return [...strangers, ...(this.#mailsForAll ? checkMailCommand(this.#mailCommand, 'plugins.monitor.mail') : [])]
  }

  async #deliver(recipient: Recipient, notification: AlertNotification): Promise<void> {
    const { type, to } = recipient
    const signal = this.#signal
    const isOwn = recipient.member === this.#trust.user
    const mayPost = isOwn || this.#postsForAll || this.#allowed.alertPrivateWebhooks.includes(recipient.member)
    if (type === 'webhook' && !mayPost)
      throw new RoostError(
        'DENIED',
        "a webhook needs the member's own machine, or one with plugins.monitor.alertWebhooks: true",
      )
    if (type === 'mail') {
      if (this.#mailCommand === undefined) throw new RoostError('DENIED', 'plugins.monitor.mail is not set')
      if (!isOwn && !this.#mailsForAll) throw new RoostError('DENIED', 'the machine sends a mail only for its own user')
      return pipeToCommand(this.#mailCommand, mailFor(to, notification), { name: 'the mail command', signal })
    }
    const denial = this.#denialOf(recipient, type === 'command' ? 'alertCommands' : 'alertPrivateWebhooks')
    const denied = (): RoostError => new RoostError('DENIED', denial ?? '')
    // Even a connection attempt would reveal which ports are open. The socket is checked too, against DNS rebinding.
    if (denial && (type === 'command' || (await isPrivateUrl(to)))) throw denied()
    if (type === 'webhook')
      return postWebhook(to, notification, {
        localAccess: denial ? 'deny' : 'allow',
        isLocal: isPrivateEndpoint,
        denied,
        signal,
      })
    const cwd = existsSync(homedir()) ? homedir() : '/'
    const options = { name: 'the command', signal, cwd, variables: variablesFor(notification) }
    return pipeToCommand(to, `${JSON.stringify(notification)}\n`, options)
  }

  #denialOf({ member, sessionKey }: Recipient, permission: Permission): string | undefined {
    const what = permission === 'alertCommands' ? 'a command' : 'a private address'
    // Only ids count, because a newcomer can choose any name and an admin can change one.
    if (member !== this.#trust.user && !this.#allowed[permission].includes(member))
      return `${what} needs the member's own machine, or one that lists them in plugins.monitor.${permission}`
    try {
      // A key that was logged out may have been stolen.
      this.#trust.requireSession?.(member, sessionKey)
      return undefined
    } catch {
      return `${what} was set from a session that has ended; set it again with \`roost alerts notify\``
    }
  }
}

function mailCommandOf(host: SenderHost): string | undefined {
  const command = host.config['mail'] ?? host.service<MailSetting | undefined>('roost.mail')?.command
  if (command === undefined || command === false) return undefined
  if (typeof command === 'string' && command.trim() !== '') return command
  throw new RoostError(
    'CONFIG_MALFORMED',
    'plugins.monitor.mail must be a shell command, such as `sendmail -t`, or false',
  )
}

function membersIn({ config }: SenderHost, key: Permission): readonly string[] {
  const names: unknown[] = [config[key] || []].flat()
  if (names.every((name) => typeof name === 'string')) return names
  throw new RoostError('CONFIG_MALFORMED', `plugins.monitor.${key} must be a list of members' ids`)
}
