import type { Nodes } from '../discovery/index.ts'
import type { Runtime } from '../env/index.ts'
import { asRoostError, RoostError } from '../error/index.ts'
import type { GroupAsker, Groups } from '../replica/index.ts'
import { LEDGER_KIND, ledgerReply } from './messages.ts'
import type {
  LedgerCommand,
  LedgerCommandOf,
  LedgerQuery,
  LedgerReply,
  LedgerReplyOf,
  QuotaShortage,
} from './messages.ts'
import { QuotaRules, type QuotaRoster } from './rules.ts'
import { shortageText } from './text.ts'

/** How the message of a failed request to the ledger starts. */
export const LEDGER_UNAVAILABLE = 'the quota ledger is unavailable'

/** The timeout of a request to the ledger. It allows for an election. */
export const LEDGER_ASK_MS = 4_000
/** How long new claims wait after a change of the rules, so that existing jobs and volumes are counted first. */
const SETTLE_MS = 2_000

export type LedgerClient = GroupAsker<LedgerCommand, LedgerReply, LedgerQuery>

export interface QuotaDependencies {
  readonly runtime: Pick<Runtime, 'nowMs'>
  readonly roster: { readonly view: QuotaRoster; watch(listener: () => void): () => void }
  readonly groups: Pick<Groups, 'client'>
  readonly nodes: Pick<Nodes, 'get'>
}

/** A node's access to the grid's quotas: the rules from the roster, and a client of the ledger that they name. */
export class Quotas {
  readonly #parts: QuotaDependencies
  #view: QuotaRoster
  #rules: QuotaRules
  #changedMs = -Infinity
  #client: LedgerClient | undefined

  constructor(parts: QuotaDependencies) {
    this.#parts = parts
    this.#view = parts.roster.view
    this.#rules = new QuotaRules(this.#view)
  }

  /** The current rules. The object stays the same until they change. */
  get rules(): QuotaRules {
    const { view } = this.#parts.roster
    if (view === this.#view) return this.#rules
    this.#view = view
    const rules = new QuotaRules(view)
    if (rules.version === this.#rules.version) return this.#rules
    if (rules.ledger?.name !== this.#rules.ledger?.name) this.#client = undefined
    this.#changedMs = this.#parts.runtime.nowMs
    return (this.#rules = rules)
  }

  /** The time for which new claims must still wait, because the rules have just changed. */
  get settlingMs(): number {
    return this.rules.ledger ? Math.max(0, this.#changedMs + SETTLE_MS - this.#parts.runtime.nowMs) : 0
  }

  /** The client of the current ledger. Throws if the roster names none. */
  get client(): LedgerClient {
    const { ledger } = this.rules
    if (!ledger) throw new RoostError('CONFLICT', 'the grid has none')
    return (this.#client ??= this.#parts.groups.client(LEDGER_KIND, ledger.name, ledgerReply))
  }

  /** Calls `listener` whenever the rules change, and now if quotas are in use. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void {
    let seen = this.rules
    if (seen.ledger) listener()
    return this.#parts.roster.watch(() => {
      if (seen === this.rules) return
      seen = this.rules
      listener()
    })
  }

  /** Applies a command. Throws `QUOTA_UNAVAILABLE`, after which the command may still take effect. */
  execute<Command extends LedgerCommandOf<'register' | 'compute' | 'storage'>>(
    command: Command,
  ): Promise<LedgerReplyOf<Command['type']>> {
    return this.#ask<Command['type']>(command.type, (client) => client.execute(command, { timeoutMs: LEDGER_ASK_MS }))
  }

  /** Performs a linearizable read. Throws `QUOTA_UNAVAILABLE`. */
  read<Query extends LedgerQuery>(query: Query): Promise<LedgerReplyOf<Query['type']>> {
    return this.#ask<Query['type']>(query.type, (client) => client.read(query, { timeoutMs: LEDGER_ASK_MS }))
  }

  /** Describes a shortage with its figures, and names the unreachable nodes that hold part of the quota. */
  describe(shortage: QuotaShortage): string {
    const { roster, nodes } = this.#parts
    const { account, holders = [] } = shortage
    const owner = account.startsWith('@') ? `group ${account.slice(1)}` : roster.view.members.get(account)?.name
    const down = holders
      .flatMap((id) => nodes.get(id) ?? [])
      .filter(({ state }) => state === 'dead' || state === 'left')
    const note =
      down.length > 0 ? `; this includes units on unreachable nodes (${down.map(({ name }) => name).join(', ')})` : ''
    return shortageText(shortage, owner ?? account) + note
  }

  async #ask<Type>(type: Type, send: (client: LedgerClient) => Promise<LedgerReply>): Promise<LedgerReplyOf<Type>> {
    try {
      const { client } = this
      const reply = await send(client)
      if (client !== this.client) throw new RoostError('CONFLICT', 'it has just been replaced')
      if (reply.type !== type) throw new RoostError('MESSAGE_MALFORMED', `it sent the unexpected reply ${reply.type}`)
      return reply as LedgerReplyOf<Type>
    } catch (cause) {
      const { code, message } = asRoostError(cause)
      if (code === 'CANCELLED') throw cause
      const reason = code === 'GROUP_UNREACHABLE' ? 'a majority of its replicas cannot be reached' : message
      throw new RoostError('QUOTA_UNAVAILABLE', `${LEDGER_UNAVAILABLE}: ${reason}`, { cause })
    }
  }
}
