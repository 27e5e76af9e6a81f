import type { VerifyCopy } from '../../../overlay/contract/index.ts'
import { BoundedMap, claimedOwnerOf, type SignedApplicationRecord } from '../../../overlay/index.ts'

/** How long a verdict is reused. A failure is retried sooner, since the publisher may only have been slow. */
const PROVEN_MS = 60_000
const UNPROVEN_MS = 2_000
const VERDICTS_COUNT_MAX = 4_096

/**
 * Attributes the copies of services to their members. A copy's record belongs to its job, and only claims a member. The
 * reader asks its publisher for the proof, so the directory's replicas need not know about services.
 */
export class CopyVerifier {
  /** Set while the job plugin runs. */
  verify: VerifyCopy | undefined
  readonly #verdicts = new BoundedMap<string, { untilMs: number; readonly isProven: Promise<boolean> }>(
    VERDICTS_COUNT_MAX,
  )

  /** Sets `member` in the records of proven copies, drops unproven ones, and leaves other records as they are. */
  async attribute(records: readonly SignedApplicationRecord[]): Promise<SignedApplicationRecord[]> {
    const checked = records.map(async (signed) => {
      const { record } = signed
      const owner = claimedOwnerOf(signed)
      if (owner === undefined || !this.verify) return [signed]
      const claim = { owner, name: record.name, node: record.publisher, unitId: record.instance }
      return (await this.#isProven(claim, this.verify)) ? [{ ...signed, record: { ...record, member: owner } }] : []
    })
    return (await Promise.all(checked)).flat()
  }

  async #isProven(claim: Parameters<VerifyCopy>[0], verify: VerifyCopy): Promise<boolean> {
    const key = JSON.stringify(claim)
    const known = this.#verdicts.get(key)
    if (known && performance.now() < known.untilMs) return known.isProven
    const verdict = { untilMs: Infinity, isProven: verify(claim).catch(() => false) }
    this.#verdicts.renew(key, verdict)
    const isProven = await verdict.isProven
    verdict.untilMs = performance.now() + (isProven ? PROVEN_MS : UNPROVEN_MS)
    return isProven
  }
}
