import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { isInRegion, type Answer, type Region } from '../selection/index.ts'

/**
 * The matches that a searching node knows from its own cells. They are scattered over the cells of the grouping that it
 * searches, so they test the replies from there without a message: an honest reply lists them or refers to them.
 */
export class Witnesses {
  readonly #all: readonly { readonly descriptor: Descriptor; readonly key: number }[]

  /** Keeps the matches that are `members`. A node is not told if one of its other contacts fails. */
  constructor(matches: readonly Descriptor[], members: readonly Descriptor[], keyOf: (one: Descriptor) => number) {
    const monitored = new Set(members.map(({ peer }) => peer))
    this.#all = matches
      .filter(({ peer }) => monitored.has(peer))
      .map((descriptor) => ({ descriptor, key: keyOf(descriptor) }))
  }

  /** Compares a reply that claims to be complete with the witnesses in its region, other than its sender. */
  check(
    region: Region,
    from: PeerId,
    { descriptors, referrals }: Answer & { readonly type: 'answer' },
  ): { readonly listedCount: number; readonly omitted: readonly Descriptor[] } {
    const referred = referrals.filter(({ contacts }) => contacts.length > 0)
    const expected = this.#all
      .filter(({ key }) => isInRegion(key, region) && !referred.some((referral) => isInRegion(key, referral)))
      .map(({ descriptor }) => descriptor)
      .filter(({ peer }) => peer !== from)
    const listed = new Set(descriptors.map(({ peer }) => peer))
    const omitted = expected.filter(({ peer }) => !listed.has(peer))
    return { listedCount: expected.length - omitted.length, omitted }
  }
}
