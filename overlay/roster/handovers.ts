import type { PeerId } from '../env/index.ts'
import type { ActOf } from './statement.ts'

/** What has become of a member's volumes and jobs. */
export interface Handover {
  /** The member who owns them now, after any further handovers. */
  readonly heir: PeerId
  /** The ids of the unfinished jobs, which continue under the former owner's signature. */
  readonly jobs: ReadonlySet<string>
  /** The volumes that those jobs may use until the Unix time `untilMs`. */
  readonly volumes: ReadonlySet<string>
  readonly untilMs: number
}

/**
 * Follows chains of handovers, given the winning statement about each member. A cycle, which only concurrent admins
 * can create, has no effect. A handover to the member themselves undoes an earlier one.
 */
export function resolveHandovers(acts: readonly ActOf<'handover'>[]): Map<PeerId, Handover> {
  const heirs = new Map(acts.flatMap(({ member, heir }) => (member === heir ? [] : [[member, heir]])))
  const handovers = new Map<PeerId, Handover>()
  for (const { member, jobs, volumes, untilMs } of acts) {
    const seen = new Set<PeerId>()
    let heir = member
    for (; !seen.has(heir); heir = heirs.get(heir) ?? heir) seen.add(heir)
    if (heir !== member) handovers.set(member, { heir, jobs: new Set(jobs), volumes: new Set(volumes), untilMs })
  }
  return handovers
}
