import type { Attributes, Log, Nodes, PeerId, Plain } from '../../../../overlay/index.ts'
import type { SignedChange } from './changes.ts'
import type { Delivery } from './entries.ts'
import type { Recipient, Rule } from './settings.ts'

/** The node attribute that lists what a node sends for other members. A node without it takes no part in alerting. */
export const CHANNELS_ATTRIBUTE = 'AlertChannels'

/** The roster lookups that alerting needs. */
export interface Authority {
  /** Checks that a current member signed a change, however long ago. */
  isAuthentic(signed: SignedChange): boolean
  isAdmin(member: PeerId): boolean
  sponsorOf(node: PeerId): PeerId | undefined
  isNodeRemoved(node: PeerId): boolean
}

/** A volume whose catalog this node leads. It has no replicas once removed, and no attributes until it is checked. */
export interface LedVolume {
  readonly name: string
  readonly replicas: readonly PeerId[]
  readonly attributes?: Attributes | undefined
}

/** The result of an attempt. `refused` means that this node may not send the notification, though another might. */
export type Outcome =
  | { readonly state: 'sent' }
  | { readonly state: 'refused' | 'retrying' | 'failed'; readonly error: string }

export interface AlertPorts {
  readonly nodes: Pick<Nodes, 'hasSeveralCells' | 'get' | 'list' | 'watch'>
  readonly authority: Authority
  readonly log: Pick<Log, 'info' | 'warn'>
  /** Returns the current attributes of those nodes that answer. */
  measure(nodes: readonly PeerId[]): Promise<readonly { readonly id: PeerId; readonly attributes: Attributes }[]>
  /** Returns a few random nodes outside this node's cell, or none if the grid is one cell. */
  findInOtherCells(): Promise<readonly PeerId[]>
  volumes(): readonly LedVolume[]
  /** Makes one attempt. Never rejects, and takes at most a minute. */
  send(delivery: Delivery, recipient: Recipient, rule: Rule | undefined): Promise<Outcome>
  /** Stores the state for the next run, durably. Calls do not overlap. */
  save(state: Plain): Promise<void>
}
