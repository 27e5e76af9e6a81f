import type { Descriptor } from '../descriptor/index.ts'
import { prefixMatches } from '../layout/index.ts'
import {
  CLAIM_COUNT_MAX,
  DESCRIPTOR_COUNT_MAX,
  type CellName,
  type Claim,
  type Updates,
  type SelectionMessage,
} from './messages.ts'

/** The cell that a message's descriptors come from, and what is already known about them. */
export interface PageSource extends CellName {
  /** The checker that verified the page's descriptors. */
  readonly checkedBy: object
  /** All descriptors' keys in this grouping share the first `depth` bits of this key. */
  readonly key: number
  readonly depth: number
}

/**
 * A descriptor message with private metadata. A receiver in the same process and with the same checker can use it to
 * skip verification and key computation. The metadata is not sent over the network.
 */
export class GivePage implements Updates {
  readonly type: 'give' | 'push' = 'give'
  readonly layout: number
  readonly grouping: number
  readonly descriptors: readonly Descriptor[]
  readonly gone: readonly Claim[]
  readonly #source: PageSource

  constructor(source: PageSource, descriptors: readonly Descriptor[], gone: readonly Claim[]) {
    this.layout = source.layout
    this.grouping = source.grouping
    this.descriptors = descriptors
    this.gone = gone
    this.#source = source
  }

  /** Returns whether all descriptors are known to be verified by this checker and to lie within the prefix. */
  static isPreverified(
    message: Updates,
    checkedBy: object,
    { key, depth }: { readonly key: number; readonly depth: number },
  ): boolean {
    if (!(#source in message)) return false
    const source = (message as GivePage).#source
    return source.checkedBy === checkedBy && source.depth >= depth && prefixMatches(source.key, key, depth)
  }
}

class PushPage extends GivePage {
  override readonly type = 'push'
  readonly within: number

  constructor(source: PageSource, descriptors: readonly Descriptor[], gone: readonly Claim[], within: number) {
    super(source, descriptors, gone)
    this.within = within
  }
}

/** Splits updates into messages, with the claims in the first ones. */
export function givePages(
  source: PageSource,
  descriptors: readonly Descriptor[],
  gone: readonly Claim[],
): SelectionMessage[] {
  return paged(descriptors, gone, (some, claims) => new GivePage(source, some, claims) as SelectionMessage)
}

export function pushPages(
  source: PageSource,
  descriptors: readonly Descriptor[],
  gone: readonly Claim[],
  within: number,
): SelectionMessage[] {
  return paged(descriptors, gone, (some, claims) => new PushPage(source, some, claims, within))
}

function paged(
  descriptors: readonly Descriptor[],
  gone: readonly Claim[],
  page: (descriptors: readonly Descriptor[], gone: readonly Claim[]) => SelectionMessage,
): SelectionMessage[] {
  if (descriptors.length <= DESCRIPTOR_COUNT_MAX && gone.length <= CLAIM_COUNT_MAX)
    return descriptors.length + gone.length > 0 ? [page(descriptors, gone)] : []
  const count = Math.max(Math.ceil(descriptors.length / DESCRIPTOR_COUNT_MAX), Math.ceil(gone.length / CLAIM_COUNT_MAX))
  return Array.from({ length: count }, (_, at) =>
    page(
      descriptors.slice(at * DESCRIPTOR_COUNT_MAX, (at + 1) * DESCRIPTOR_COUNT_MAX),
      gone.slice(at * CLAIM_COUNT_MAX, (at + 1) * CLAIM_COUNT_MAX),
    ),
  )
}
