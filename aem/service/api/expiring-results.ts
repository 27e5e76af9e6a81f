import { BoundedMap } from '../../../overlay/index.ts'
import { awaitsFetch, EXPIRY_NOTICE_MS, isFinal, utcText, type JobAgent } from '../../protocol/index.ts'
import type { JobList } from '../http/index.ts'

/** The most jobs that one notice names. */
export const EXPIRING_COUNT_MAX = 100
/** How often a submission looks for expiring results, and how often it then mentions them. */
const [LOOK_MS, REMIND_MS] = [3_600_000, 86_400_000]
const MEMBERS_COUNT_MAX = 1_000

type Expiring = NonNullable<JobList['expiring']>

/** Lists a member's jobs at this controller whose files have not been fetched and expire soon, the earliest first. */
export function listExpiring(agent: JobAgent, member: string | undefined, wallMs = Date.now()): Expiring {
  const expiring = agent.views().flatMap((view) => {
    const isSoon = (untilMs: number): boolean => untilMs < wallMs + EXPIRY_NOTICE_MS
    if (view.owner !== member || !isFinal(view.state) || !awaitsFetch(view.results, wallMs)) return []
    if (!view.results!.holdings.some(({ untilMs }) => isSoon(untilMs))) return []
    const { expiresAtMs = Infinity } = agent.results.statusOf(view) ?? {}
    return isSoon(expiresAtMs) ? { id: view.id, atMs: expiresAtMs } : []
  })
  return earliestOf(expiring)
}

export function earliestOf(expiring: Expiring): Expiring {
  return expiring.toSorted((one, other) => one.atMs - other.atMs).slice(0, EXPIRING_COUNT_MAX)
}

/** Words the notice. Times are in the form that clients show in local time. */
export function expiryText(expiring: Expiring): string | undefined {
  const [first, ...others] = expiring
  if (!first) return undefined
  const more = others.length > 0 ? `, and those of ${others.length} more soon after (see \`roost ps --all\`)` : ''
  const id = first.id.slice(0, 10)
  return `the unfetched results of job ${id} expire at ${utcText(first.atMs)}${more}; save them with \`roost get ${id} --all\``
}

/** Tells members about their expiring results when they submit a job, at most once a day. */
export class ExpiryReminders {
  readonly #agent: JobAgent
  readonly #dueMs = new BoundedMap<string, number>(MEMBERS_COUNT_MAX)

  constructor(agent: JobAgent) {
    this.#agent = agent
  }

  take(member: string): string | undefined {
    if (performance.now() < (this.#dueMs.get(member) ?? 0)) return undefined
    const text = expiryText(listExpiring(this.#agent, member))
    this.#dueMs.set(member, performance.now() + (text === undefined ? LOOK_MS : REMIND_MS))
    return text
  }
}
