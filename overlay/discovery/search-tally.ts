import type { PeerId } from '../env/index.ts'
import type { Rejection } from './nodes.ts'

/** The limit on listed rejections. Further ones are only counted. */
const REJECTION_COUNT_MAX = 10_000

/** Tallies the outcome for each node that a search examined. */
export class SearchTally {
  readonly #rejections: Rejection[] = []
  #ruledOutCount = 0
  #confirmedCount = 0
  #unfitCount = 0
  #silentCount = 0

  get rejections(): readonly Rejection[] {
    return this.#rejections
  }

  /** The number of nodes ruled out by their descriptors, without being asked. */
  get ruledOutCount(): number {
    return this.#ruledOutCount
  }

  get confirmedCount(): number {
    return this.#confirmedCount
  }

  get unfitCount(): number {
    return this.#unfitCount
  }

  get silentCount(): number {
    return this.#silentCount
  }

  /** The number of nodes that replied, matching or not. */
  get answeredCount(): number {
    return this.#confirmedCount + this.#unfitCount
  }

  /** The number of nodes that replied or failed. */
  get doneCount(): number {
    return this.answeredCount + this.#silentCount
  }

  ruleOut(peers: readonly PeerId[]): void {
    this.#ruledOutCount += peers.length
    for (const id of peers) this.#reject(id, 'static')
  }

  confirm(): void {
    this.#confirmedCount++
  }

  unfit(id: PeerId): void {
    this.#unfitCount++
    this.#reject(id, 'dynamic')
  }

  silent(id: PeerId): void {
    this.#silentCount++
    this.#reject(id, 'silent')
  }

  #reject(id: PeerId, reason: Rejection['reason']): void {
    if (this.#rejections.length < REJECTION_COUNT_MAX) this.#rejections.push({ id, reason })
  }
}
