import type { Descriptor } from '../descriptor/index.ts'
import { prefixMatches } from '../placement/index.ts'
import {
  CLAIM_COUNT_MAX,
  DESCRIPTOR_COUNT_MAX,
  type CellName,
  type Claim,
  type News,
  type SelectionMessage,
} from './messages.ts'

/** Where a page comes from. */
export interface PageSource extends CellName {
  /** Who has checked all that is in it. */
  readonly checkedBy: object
  /** All of its descriptors share so many bits of their keys, in that grouping, with this key. */
  readonly key: number
  readonly depth: number
}

/**
 * A message that gives descriptors, as the node made it that sends it. A node of the same process, with the same checker, finds in
 * it what it would otherwise have to work out of each descriptor; whoever gets it over a network finds the message only.
 */
export class GivePage implements News {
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

  /** Whether it is known that all of its descriptors were checked by the same checker, and share `depth` bits with `key`. */
  static isVouchedFor(
    message: News,
    checkedBy: object,
    { key, depth }: { readonly key: number; readonly depth: number },
  ): boolean {
    if (!(#source in message)) return false
    const source = (message as GivePage).#source
    return source.checkedBy === checkedBy && source.depth >= depth && prefixMatches(source.key, key, depth)
  }
}

export class PushPage extends GivePage {
  override readonly type = 'push'
  readonly within: number

  constructor(source: PageSource, descriptors: readonly Descriptor[], gone: readonly Claim[], within: number) {
    super(source, descriptors, gone)
    this.within = within
  }
}

/** The news as so many messages, claims with the first ones. */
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
