// One fault is often reported by several sources: a machine that is down also fires alerts, fails health checks and
// loses jobs. These rules give all of its reports the same key. A wrong guess only files a report under another row.
import type { JobSummary } from '../../../../aem/service/http/index.ts'
import type { DoctorReply, MachineRow } from '../../../../node/api/index.ts'
import type { AlertReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import { shortId } from '../../lib/format.ts'

export const UNDELIVERED = 'undelivered'

/** Finds the cause of a report. If that is a machine's absence, the key is the machine's id. */
export class Causes {
  /** The machines that are not up, starting with those that have failed, and among them the latest. */
  readonly #absent: readonly MachineRow[]

  constructor(machines: readonly MachineRow[]) {
    const isPlanned = ({ state, isAway }: MachineRow): boolean => state === 'left' || isAway === true
    this.#absent = machines
      .filter(({ state }) => state !== 'alive')
      .sort(
        (one, other) =>
          Number(isPlanned(one)) - Number(isPlanned(other)) || (other.lastSeenAtMs ?? 0) - (one.lastSeenAtMs ?? 0),
      )
  }

  ofAlert({ ruleId, subject, subjectId, values }: AlertReport['alerts'][number]): string {
    if (ruleId === 'volume-copies') return this.#ofMissingCopies(subject)
    const isAboutAbsence =
      Object.keys(values).some((name) => /^state$/i.test(name)) && this.#absent.some(({ id }) => id === subjectId)
    return ruleId === 'machine-gone' || isAboutAbsence ? subjectId : `${ruleId} ${subject}`
  }

  /** Returns the cause of a failed check of `roost doctor` on the named machine. */
  ofCheck({ name, state, detail, hint }: DoctorReply['checks'][number], machine: string): string {
    const [kind = '', subject = ''] = name.split(' ')
    if (name === 'disk') return `disk-full ${machine}`
    if (name === 'alerts' && detail.includes('not been delivered')) return UNDELIVERED
    if (kind === 'volume' && state === 'failed') return `volume-damaged ${subject}`
    if (kind === 'volume' && /have fewer than|running machines/.test(detail)) return this.#ofMissingCopies(subject)
    if (name === 'peers' || name === 'reach' || (name === 'votes' && detail.endsWith('away')))
      return this.#absent[0]?.id ?? 'cut off'
    if (['quorum', 'quotas', 'renewal'].includes(name)) return this.#namedIn(`${detail} ${hint}`) ?? name
    // Checks with the same remedy have the same cause, except for those that each concern their own subject.
    return ['sensor', 'plugin', 'peer', 'versions'].includes(kind) ? name : (hint ?? name)
  }

  ofJob({ state, name, owner, reason = '', nodes = [], interruption }: JobSummary): string {
    if (interruption) return this.#namedIn(reason) ?? `${interruption} ${reason}`
    if (state === 'queued') return this.#namedIn(reason) ?? `queued ${reason}`
    const lostOn = state === 'lost' ? this.#absent.find(({ id }) => nodes.includes(id)) : undefined
    return lostOn?.id ?? `${owner} ${name} ${reason}`
  }

  #ofMissingCopies(volume: string): string {
    return this.#absent[0]?.id ?? `volume-copies ${volume}`
  }

  #namedIn(text: string): string | undefined {
    const words = new Set(text.split(/[\s,;:()"]+/))
    return this.#absent.find(({ id, name }) => words.has(name) || words.has(id) || words.has(shortId(id)))?.id
  }
}
