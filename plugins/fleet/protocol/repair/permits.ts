/**
 * The fleet group's record of self-repair. A machine sends everything that it wants in one numbered request, which
 * replaces its previous one, so requests can be repeated and reordered. Nothing expires: a silent machine may still be
 * drained, or about to act.
 */
import { shape, type PeerId, type ShapeOf } from '../../../../overlay/index.ts'

export const RULES_COUNT_MAX = 32
/** The number of machines that can have a record. */
const RECORDS_COUNT_MAX = 10_000

const name = shape.text(64)
const permitShape = shape.record({
  rule: name,
  /** The permit is granted while fewer than this many other machines hold one. */
  limit: shape.integer(1),
  /** Whether the machine goes out of service. */
  drains: shape.boolean,
  /** Whether it also runs an intrusive action, during which its replicas cannot be counted on. */
  mayGoDown: shape.boolean,
})
/** The sole right to act for a grid-wide rule, granted once `count` machines have escalated the rule `source`. */
const claimShape = shape.record({ rule: name, source: name, count: shape.integer(1) })

export const repairRecordShape = shape.record({
  sequence: shape.integer(),
  permits: shape.list(permitShape, RULES_COUNT_MAX),
  claims: shape.list(claimShape, RULES_COUNT_MAX),
  /** The rules that have failed to repair the machine. */
  escalated: shape.list(name, RULES_COUNT_MAX),
})
export const repairReplyShape = shape.record({
  granted: repairRecordShape,
  refusals: shape.list(shape.record({ rule: name, reason: shape.text(1_024) }), 2 * RULES_COUNT_MAX),
})

export type Permit = ShapeOf<typeof permitShape>
export type Claim = ShapeOf<typeof claimShape>
/** What a machine wants, or has been granted. */
export type RepairRecord = ShapeOf<typeof repairRecordShape>
export type RepairReply = ShapeOf<typeof repairReplyShape>
export type RepairSnapshot = readonly (RepairRecord & { readonly node: PeerId })[]

export const EMPTY_RECORD: RepairRecord = { sequence: 0, permits: [], claims: [], escalated: [] }

/** Returns whether a permit allows all that another does. */
export function covers(held: Permit, wanted: Permit): boolean {
  return (held.drains || !wanted.drains) && (held.mayGoDown || !wanted.mayGoDown)
}

function isEmptyRecord({ permits, claims, escalated }: RepairRecord): boolean {
  return permits.length + claims.length + escalated.length === 0
}

export class RepairPermits {
  readonly #records: Map<PeerId, RepairRecord>

  constructor(snapshot: RepairSnapshot = []) {
    this.#records = new Map(snapshot.map(({ node, ...record }) => [node, record]))
  }

  /** The share of the records that is used. A machine's record is never freed. */
  get usedShare(): number {
    return this.#records.size / RECORDS_COUNT_MAX
  }

  snapshot(): RepairSnapshot {
    return Array.from(this.#records, ([node, record]) => ({ node, ...record }))
  }

  /** Lists the machines that hold a permit or a claim, or have escalated. */
  active(): RepairSnapshot {
    return this.snapshot().filter((record) => !isEmptyRecord(record))
  }

  /** Lists the machines that a rule has taken out of service. */
  drained(): PeerId[] {
    return this.#nodesWith(({ permits }) => permits.some(({ drains }) => drains))
  }

  /** Lists the drained machines that may also be down. */
  down(): PeerId[] {
    return this.#nodesWith(({ permits }) => permits.some(({ mayGoDown }) => mayGoDown))
  }

  /** Applies a machine's request. `objection` returns why it may not have a new permit for other reasons, if so. */
  request(node: PeerId, wanted: RepairRecord, objection: (permit: Permit) => string | undefined): RepairReply {
    const held = this.#records.get(node) ?? EMPTY_RECORD
    const isFull = !this.#records.has(node) && this.#records.size >= RECORDS_COUNT_MAX
    if (wanted.sequence <= held.sequence || isFull) return { granted: held, refusals: [] }
    const refusals: { rule: string; reason: string }[] = []
    const grants = ({ rule }: Permit | Claim, reason: string | undefined): boolean => {
      if (reason !== undefined) refusals.push({ rule, reason })
      return reason === undefined
    }
    const claims = wanted.claims.filter(
      (claim) => held.claims.some(({ rule }) => rule === claim.rule) || grants(claim, this.claimRefusal(claim)),
    )
    const permits = wanted.permits.flatMap((permit) => {
      const before = held.permits.find(({ rule }) => rule === permit.rule)
      if (before && covers(before, permit)) return permit
      if (refusals.some(({ rule }) => rule === permit.rule)) return []
      // A grid-wide rule must not wait for the permits of the machines that are waiting for it.
      const isExempt = before !== undefined || claims.some(({ rule }) => rule === permit.rule)
      const refusal = (isExempt ? undefined : this.limitRefusal(node, permit)) ?? objection(permit)
      return grants(permit, refusal) ? permit : (before ?? [])
    })
    const granted = { ...wanted, claims, permits }
    this.#records.set(node, granted)
    return { granted, refusals }
  }

  /** Drops all that a machine holds, on an admin's request. */
  forget(node: PeerId): void {
    const held = this.#records.get(node)
    if (held) this.#records.set(node, { ...EMPTY_RECORD, sequence: held.sequence })
  }

  limitRefusal(node: PeerId, { limit }: Permit): string | undefined {
    const count = this.#nodesWith(({ permits }) => permits.length > 0).filter((other) => other !== node).length
    if (count < limit) return undefined
    return `${count} other ${count === 1 ? 'machine is' : 'machines are'} under repair, and the limit is ${limit}`
  }

  claimRefusal({ rule, source, count }: Claim): string | undefined {
    if (this.#nodesWith(({ claims }) => claims.some((claim) => claim.rule === rule)).length > 0)
      return 'another machine is handling it'
    if (this.#nodesWith(({ escalated }) => escalated.includes(source)).length < count)
      return `fewer than ${count} machines have escalated ${source}`
    return undefined
  }

  #nodesWith(test: (record: RepairRecord) => boolean): PeerId[] {
    return [...this.#records].filter(([, record]) => test(record)).map(([node]) => node)
  }
}
